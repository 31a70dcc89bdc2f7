#!/bin/bash -l
# MPI with OpenMP threads, in a job that takes nothing from the environment of the submission.
#SBATCH --job-name=hybrid
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --cpus-per-task=2
#SBATCH --time=02:00:00
#SBATCH --export=NONE

unset SLURM_EXPORT_ENV
module load "$HOME/modulefiles/solver/1.0"

export OMP_NUM_THREADS=${SLURM_CPUS_PER_TASK:-1}
export OMP_PLACES=cores OMP_STACKSIZE=16M
export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "$SLURM_NTASKS ranks with $OMP_NUM_THREADS threads each"
srun --kill-on-bad-exit=1 solver-mpi hybrid.dat 5 0 4
