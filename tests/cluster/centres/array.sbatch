#!/bin/bash
# An array whose tasks each take a line of a table, and work in a directory of their own.
#SBATCH --job-name=array
#SBATCH --array=1-2
#SBATCH --ntasks=1
#SBATCH --time=120
#SBATCH --mem-per-cpu=500M
#SBATCH --output=array_%A_%a.out

read -r sample seed < <(printf '%s\n' 'granite 41' 'basalt 42' | sed -n "${SLURM_ARRAY_TASK_ID}p")
echo "Task $SLURM_ARRAY_TASK_ID of $SLURM_ARRAY_TASK_COUNT in array $SLURM_ARRAY_JOB_ID: $sample"
mkdir -p "samples/$sample" && cd "samples/$sample" || exit 1
solver "$sample.dat" "$seed" 0 4
touch "finished.$SLURM_ARRAY_TASK_ID"
