#!/usr/bin/env bash
# Strict mode, a log through tee, a directory for each stage, and one archive at the end.
#SBATCH --job-name=archive
#SBATCH --ntasks=2
#SBATCH --nodes=1
#SBATCH --time=02:00:00
set -euo pipefail
exec > >(tee -a transcript.txt) 2>&1

run=run_$SLURM_JOB_ID
for stage in 1 2 3; do
    mkdir -p "$run/stage$stage"
    pushd "$run/stage$stage" >/dev/null
    mpiexec -n "$SLURM_NTASKS" solver-mpi state.dat "10$stage" "$stage" "$stage" | tee stdout.txt
    sha256sum state.dat >state.sha256
    popd >/dev/null
    ln -sfn "stage$stage" "$run/latest"
done
tar czf "$run.tar.gz" "$run"
rm -r "$run"
echo "archived $(tar tzf "$run.tar.gz" | wc -l) entries"
