#!/bin/bash
# job.sh GATES ROUNDS slurm|nfs: a task of an array, which shares its directories and some files
# with the other tasks. Before each round it waits for a link that the test makes in GATES.
set -eu
gates=$1 rounds=$2 site=$3
task=$SLURM_ARRAY_TASK_ID scratch=/tmp/array-$SLURM_ARRAY_JOB_ID

# One process waits, since an emulated host takes long to start each `sleep`.
[ "$site" = nfs ] && pause=1 || pause=0.1
wait_for="select(undef, undef, undef, $pause) until -l \$ARGV[0];"

# On NFS, appends of several clients overwrite each other unless they hold a lock.
summarize() {
    if [ "$site" = nfs ]; then
        { flock 9 && echo "$1" >>summary.txt; } 9>>summary.lock
    else
        echo "$1" >>summary.txt
    fi
}

work() {
    mkdir -p results "results/round-$1"
    value=$(((value * 31 + $1) % 1000003))
    echo "$value" >"results/round-$1/$task"
    summarize "task $task has $value in round $1"
    summarize "a task is in round $1"
    echo "$value" >>"$scratch/$task"
    [ "$site" = nfs ] || printf 'task %s: %s\n%s\n' "$task" "$1" "one more round" >&3
    cp "$scratch/$task" "results/$task.new"
    mv "results/$task.new" "results/$task-$1"
    summarize "task $task has saved round $1"
    echo "round $1"
}

mkdir -p "$scratch"
[ "$site" = nfs ] || exec 3>>progress.txt
value=$task
work 0
for ((round = 1; round <= rounds; round++)); do
    if [ "$site" = slurm ] && ((round % 3 == 2)); then
        srun perl -le "\$| = 1; print 'task $task begins step $round'; $wait_for
            print 'a step ends'; print 'task $task ends step $round'" "$gates/$task-$round" >>steps.txt
    else
        perl -e "$wait_for" "$gates/$task-$round"
    fi
    work "$round"
done
perl -e "$wait_for" "$gates/end"
mv "$scratch/$task" "results/$task-all"
summarize "a task has ended"
