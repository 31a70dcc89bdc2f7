#!/bin/bash
# The log is named after the node. The script asks Slurm where it is, and records itself.
#SBATCH --job-name=location
#SBATCH --nodes=1
#SBATCH --ntasks=2
#SBATCH --time=02:00:00
#SBATCH --output=job.%j.%N.out

script=$(scontrol show job "$SLURM_JOB_ID" | awk -F= '/Command=/ { print $2; exit }')
echo "This is $script"
cd "$(dirname "$script")" || exit 1
cp "$0" "submitted.$SLURM_JOB_ID"
srun --output='task.%j.%t.out' sh -c 'exec solver "task$SLURM_PROCID.dat" "16$SLURM_PROCID" 0 4'
echo "$(cat task.*.out | wc -l) lines from the tasks"
