# shellcheck shell=bash disable=SC2154 # the variables are those of ../common.sh
# A queue without Slurm, for tests of what `cairn sbatch` does to directories. sbatch stores the job
# with the id $JOB as $queue/$JOB, and the test runs that file as Slurm would.
queue=$room/queue
mkdir -m 1777 "$queue" && mkdir -m 755 "$room/slurm"
# shellcheck disable=SC2016 # these are expanded when the commands run
{
    printf '#!/bin/sh\ncat >"%s/$JOB"; echo "Submitted batch job $JOB"\n' "$queue" >"$room/slurm/sbatch"
    printf '#!/bin/sh\n[ "$2" != job ] || echo "%s"\n' \
        'JobState=${STATE:-RUNNING} Requeue=1 Restarts=0 ArrayTaskThrottle=1' >"$room/slurm/scontrol"
}
printf '#!/bin/sh\n' >"$room/slurm/squeue"
chmod 755 "$room"/slurm/*
PATH=$room/slurm:$PATH
