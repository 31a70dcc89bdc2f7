#!/bin/bash
# A hostfile is made once from the job's nodes, and serves several calls of mpirun.
#SBATCH --job-name=hostfile
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --time=02:00:00

hostfile=hosts.$SLURM_JOB_ID
scontrol show hostnames "$SLURM_JOB_NODELIST" | sed "s/\$/ slots=$SLURM_NTASKS_PER_NODE/" >"$hostfile"
ranks=$(wc -l <"$hostfile")
export MESH=coarse
mpirun -np "$ranks" --hostfile "$hostfile" -x MESH solver-mpi flow.dat 19 0 2
mpirun -np "$ranks" --hostfile "$hostfile" -x MESH solver-mpi flow.dat 19 3 4
mpirun -np "$ranks" --hostfile "$hostfile" hostname | sort -u | wc -l
rm "$hostfile"
