#!/bin/bash
# The script computes one of three legs, and requeues its job for the next.
#SBATCH --job-name=requeue
#SBATCH --ntasks=1
#SBATCH --time=02:00:00
#SBATCH --requeue
#SBATCH --open-mode=append

leg=$(($(cat leg.txt 2>/dev/null || echo 0) + 1))
echo "leg $leg"
solver trajectory.dat 13 "$leg" "$leg" || exit
echo "$leg" >leg.txt
if [ "$leg" -lt 3 ]; then
    scontrol requeue "$SLURM_JOB_ID"
    exit 0
fi
echo "all legs are done"
