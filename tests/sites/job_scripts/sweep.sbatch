#!/bin/bash
#SBATCH --job-name=sweep
#SBATCH --nodes=2
#SBATCH --ntasks=4
#SBATCH --time=1:00
#SBATCH --output=job.log
# LAMMPS at three temperatures at a time. The third step has to wait for resources, and all append
# to one table.
set -e

round=0
while [ $round -lt "$1" ] && [ ! -e ../enough ]; do
    round=$((round + 1))
    echo "# round $round" >>table.txt
    steps=()
    for temperature in 1.$round 2.$round 3.$round; do
        sed "s/TEMPERATURE/$temperature/" melt.in >"melt-$temperature.in"
        srun --quiet --mpi=pmix --exact --nodes=2 --ntasks=2 lmp -log none -in "melt-$temperature.in" \
            >"melt-$temperature.txt" &
        steps+=($!)
    done
    for step in "${steps[@]}"; do
        wait "$step"
    done
    gzip -n melt-*.data
    rm melt-*.in
    echo "round $round is done"
done
sort -o table.txt table.txt
