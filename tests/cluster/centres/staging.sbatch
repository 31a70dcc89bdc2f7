#!/bin/bash
# The job works in the node's own $TMPDIR, and a trap copies everything back at the exit.
#SBATCH -J staging
#SBATCH -N 1 -n 2
#SBATCH -t 2:00:00
#SBATCH --mem=1G

copy_back() {
    echo "copying back:" *
    cp -a "$TMPDIR"/. "$SLURM_SUBMIT_DIR/results"
}
trap copy_back EXIT
trap 'echo "terminated"; exit 1' TERM

echo "seed 2" >input.txt
cp input.txt "$TMPDIR" || exit 1
cd "$TMPDIR" || exit 1
read -r _ seed <input.txt
mpirun solver-mpi relaxation.dat "$seed" 0 1 >relaxation.log
mkdir production && ln -s ../relaxation.dat production/start.dat
mpirun solver-mpi production/run.dat "$seed" 2 4 >production/run.log
rm input.txt
