#!/bin/bash
# A job that must not be requeued. Its last program fails, and an ERR trap reports that.
#SBATCH --job-name=failing
#SBATCH --ntasks=1
#SBATCH --time=02:00:00
#SBATCH --no-requeue

set -eE
trap 'echo "line $LINENO has failed with status $?" | tee FAILED' ERR
exec 9>lock
flock 9

echo "job $SLURM_JOB_ID begins"
timeout 1h solver mesh.dat 20 0 2
solver solution.dat 20 3 4 3
echo "this line is not reached"
