#!/bin/bash
# The script computes one of three segments, and submits itself for the next.
#SBATCH --job-name=resubmit
#SBATCH --ntasks=1
#SBATCH --time=02:00:00
#SBATCH --output=segment-%j.out

segment=${SEGMENT:-1}
echo "segment $segment"
solver climate.dat 14 "$segment" "$segment" || exit
if [ "$segment" -lt 3 ]; then
    sbatch --dependency="afterok:$SLURM_JOB_ID" --export=ALL,SEGMENT=$((segment + 1)) resubmit.sbatch
fi
