#!/bin/sh
# A POSIX shell scans a parameter. The input of each run is a here-document.
#SBATCH --job-name=heredoc
#SBATCH --nodes=1
#SBATCH --ntasks=2
#SBATCH --time=02:00:00

for cutoff in 20 30; do
    mpirun -np "$SLURM_NTASKS" solver-mpi >"scf.$cutoff.out" <<INPUT
density.$cutoff
$cutoff
$((cutoff == 20 ? 0 : 3)) $((cutoff == 20 ? 2 : 4))
INPUT
    energy=$(awk '/^step/ { last = $3 } END { print last }' "scf.$cutoff.out")
    echo "$cutoff $energy" >>convergence.txt
done
cat <<REPORT
Convergence of job $SLURM_JOB_ID:
$(cat convergence.txt)
REPORT
