#!/bin/bash
# Before the time limit, a signal makes the script save what it has and give up.
#SBATCH --job-name=warning
#SBATCH --ntasks=1
#SBATCH --time=02:00:00
#SBATCH --signal=B:USR1@300

rescue() {
    echo "the time is nearly over: saving partial results"
    cp "$TMPDIR/long.dat" partial.dat
    exit 0
}
trap rescue USR1

srun solver "$TMPDIR/long.dat" 12 0 4 &
wait
mv "$TMPDIR/long.dat" complete.dat
echo "complete"
