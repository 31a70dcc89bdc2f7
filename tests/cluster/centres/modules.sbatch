#!/bin/bash -l
# A login shell, modules, and one MPI program on two nodes. Errors have a log of their own.
#SBATCH --job-name=modules
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --time=02:00:00
#SBATCH --output=%x-%j.out
#SBATCH --error=%x-%j.err

module purge
module use "$HOME/modulefiles"
module load solver/1.0
module list

ulimit -c 0
echo "Job $SLURM_JOB_ID has $SLURM_NTASKS tasks on $SLURM_JOB_NUM_NODES nodes, in $PWD"
srun solver-mpi field.dat 1 0 4
echo "srun has ended with status $?"
module unload solver
echo "Modules that are left: ${LOADEDMODULES:-none}"
