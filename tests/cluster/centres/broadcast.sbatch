#!/bin/bash
# sbcast puts the program on each node's disk. Each node computes there, and a last step gathers.
#SBATCH --job-name=broadcast
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --time=0-02:00

srun mkdir -p "$TMPDIR"
sbcast --preserve "$(command -v solver)" "$TMPDIR/solver" || exit 1
srun --chdir="$TMPDIR" bash -c './solver part.dat $((30 + SLURM_NODEID)) 0 1 >part.log'
echo "the first half is done"
srun --chdir="$TMPDIR" bash -c './solver part.dat $((40 + SLURM_NODEID)) 2 4 >>part.log'
mkdir gathered
srun bash -c 'for file in "$TMPDIR"/part.*; do cp "$file" "gathered/$SLURM_NODEID-${file##*/}"; done'
wc -l gathered/*
