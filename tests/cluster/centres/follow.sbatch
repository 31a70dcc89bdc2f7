#!/bin/bash
# The program writes its own log, which tail -f copies into that of the job.
#SBATCH --job-name=follow
#SBATCH --ntasks=1
#SBATCH --time=02:00:00

: >progress.log
solver wave.dat 11 0 4 >>progress.log &
program=$!
tail -n +1 -f --pid="$program" progress.log &
wait "$program"
status=$?
wait
echo "the program has ended with status $status"
exit "$status"
