#!/usr/bin/env bash
# The tasks of a job array have a working directory in common, and each has a run of its own.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"

# shellcheck disable=SC2016 # the job expands it
command=(run --script --interval off --unless-done 0 --grace "$patience" -- sh -c
    'n=$SLURM_ARRAY_TASK_ID/$START; echo begun; until [ -e go ]; do sleep 0.1; done; echo "$n"')

# It only shows which start has begun a run.
export CAIRN_IGNORE_VARIABLES=START

# task NUMBER: the prefix of a cairn command in that task, in $in_task.
task() {
    in_task=("${as_user[@]}" "SLURM_ARRAY_TASK_ID=$1" "SLURM_SUBMIT_DIR=$work" "$cairn")
}

begin_and_stop() {
    START=earlier begin "$@" "${command[@]}"
    await_text "$out" begun
    kill -TERM "$pid" && finish
    expect_code 85 "$what"
    touch "$work/go"
}

# expect_task NUMBER OUTPUT
expect_task() {
    task "$1"
    START=now run "${in_task[@]}" "${command[@]}"
    expect_code 0 "$what: task $1"
    expect_text "$out" "^$2\$" "$what: task $1"
}

what="one after another, with the same command"
echo "- $what"
task 7 && begin_and_stop "${in_task[@]}"
cmp "$work/cairn-sh/array-task" "$top/tests/released/array-task" || fail "$what: the first task has not the usual DIR"
task 0 && run "${in_task[@]}" resume
expect_code 2 "$what: cairn resume without a run"
expect_task 0 0/now
expect_text "$err" 'this task of the array uses cairn-sh-task-0' "$what"
expect_task 7 7/earlier
expect_task 2 2/now

what="a chain names its DIR"
echo "- $what"
fresh && task 1 && begin_and_stop "${in_task[@]}"
SLURM_ARRAY_JOB_ID=5 expect_task 2 2/now
task 3 && SLURM_ARRAY_JOB_ID=5 run "${in_task[@]}" run --dir cairn-sh "${command[@]:1}"
expect_text "$out" '^1/earlier$' "$what"

for system in 'SGE_JOB_SPOOL_DIR=/ JOB_ID=5 SGE_TASK_ID' 'PBS_JOBID=5 PBS_ARRAY_INDEX' \
    'PBS_VERSION=TORQUE PBS_JOBID=5 PBS_ARRAYID' 'LSB_JOBID=5 LSB_JOBINDEX'; do
    what="the tasks of ${system##* }"
    echo "- $what"
    read -ra first <<<"$system=1" && read -ra second <<<"$system=2"
    fresh && begin_and_stop "${as_user[@]}" "${first[@]}" "$cairn"
    START=now run "${as_user[@]}" "${second[@]}" "$cairn" "${command[@]}"
    expect_text "$out" '^/now$' "$what"
done

what="a run from outside the array"
echo "- $what"
fresh && begin_and_stop "${as_user[@]}" "$cairn"
expect_task 1 1/now
run "${as_user[@]}" SLURM_JOB_ID=7 SLURM_ARRAY_TASK_ID=2 "SLURM_SUBMIT_DIR=$room" "$cairn" "${command[@]}"
expect_text "$out" '^/earlier$' "$what: in a task's own directory it resumes"

# at_once PREFIX... : runs four tasks, in whose words @@ is replaced by the number.
at_once() {
    local number pids=()
    for number in 0 1 2 3; do
        "${@//@@/$number}" >"$room/out$number" 2>"$room/err$number" </dev/null &
        pids+=($!) started+=($!)
    done
    for number in 0 1 2 3; do
        pid=${pids[number]} show=$room/err$number
        finish
        expect_code 0 "$what: task $number"
        expect_text "$room/out$number" "^$number\$" "$what"
    done
}

what="at once, with different arguments"
echo "- $what"
fresh
at_once "${as_user[@]}" SLURM_ARRAY_TASK_ID=@@ "$cairn" run --named-state -n 1 -- echo @@
[ "$(sort -u "$work"/cairn-echo*/array-task | wc -l)" -eq 4 ] || fail "$what: $(ls "$work")"

what="cairn sbatch, whose tasks make the directories themselves"
echo "- $what"
fresh
# shellcheck disable=SC2016 # the job expands it
run "${as_user[@]}" JOB=5 "$cairn" sbatch --array=0-3 --wrap 'echo $SLURM_ARRAY_TASK_ID'
rm -r "$work/.cairn"
at_once "${as_user[@]}" SLURM_JOB_ID=6@@ SLURM_ARRAY_JOB_ID=5 SLURM_ARRAY_TASK_ID=@@ bash "$queue/5"
report
