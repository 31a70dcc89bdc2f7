#!/bin/bash
# The program comes from a container image, and runs once by itself and once as a job step.
#SBATCH --job-name=container
#SBATCH --ntasks=1
#SBATCH --time=02:00:00

image=$HOME/solver.sif
mkdir -p data
export APPTAINER_BIND=$PWD/data:/data,${SLURM_SUBMIT_DIR%/*}
apptainer exec "$image" /bin/solver /data/first.dat 15 0 1
srun apptainer exec "$image" /bin/solver /data/second.dat 15 2 4
cksum data/*
