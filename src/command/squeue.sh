#!/bin/sh
# The squeue beside the sbatch for PATH (sbatch.c). Nextflow gives up a task that has begun and is
# then pending for some minutes, but it waits for a suspended one. So the answer to its query shows
# a requeued job as suspended. Every other call goes to Slurm's squeue unchanged.

# Each Cairn in PATH has such a directory.
find_squeue() (
    set -f
    IFS=:
    for directory in $PATH; do
        case $directory in
        */cairn-sbatch | */cairn-sbatch/) ;;
        *) [ ! -x "${directory:-.}/squeue" ] || exec printf %s "${directory:-.}/squeue" ;;
        esac
    done
    echo "cairn: squeue: Slurm's squeue is not in PATH" >&2
    return 127
)

squeue=$(find_squeue) || exit
case "$*" in
"--noheader -o %i %t -t all"*) ;;
*) exec "$squeue" "$@" ;;
esac

# The counts only rise, so they are asked for last.
states=$("$squeue" "$@") || exit
restarts=$("$squeue" --noheader --user="$(id -u)" --states=all --Format=JobArrayID:64,RestartCnt) || exit
printf '%s\n' "$restarts" - "$states" | awk '
    $0 == "-" { has_counts = 1; next }
    !has_counts { restarts[$1] = $2; next }
    restarts[$1] > 0 && $2 ~ /^(PD|CF|RQ|RH)$/ { $2 = "S" }
    NF > 0'
