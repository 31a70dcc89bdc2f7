#!/bin/bash
# xargs keeps the cores of one node busy with a list of serial commands.
#SBATCH --job-name=xargs
#SBATCH --ntasks=1
#SBATCH --cpus-per-task=2
#SBATCH --time=02:00:00

run_case() {
    solver "out/$1.dat" "$1" "$2" "$3" | gzip -n >"out/$1.log.gz"
}
export -f run_case

mkdir -p out
printf '%s\n' '71 0 1' '72 0 2' '73 1 3' '74 2 4' '75 3 4' '76 4 4' >cases.txt
xargs -a cases.txt -L 1 -P "$SLURM_CPUS_PER_TASK" bash -c 'run_case "$@"' case
echo "xargs has ended with status $?"
zcat out/*.log.gz | sort | uniq | wc -l
