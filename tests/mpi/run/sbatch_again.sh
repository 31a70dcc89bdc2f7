#!/usr/bin/env bash
# covers: src/command/cli/sbatch
# The same `cairn sbatch` line resumes its stopped run, and every other line is a new job.
# shellcheck disable=SC2016 # the user's shell and the job expand the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"

# submit ID LINE: the two variables are for the mocks.
submit() {
    typed "export CAIRN_IGNORE_VARIABLES=JOB,STATE JOB=$1; $2"
}

# expect_new ID LINE
expect_new() {
    submit "$@"
    expect_code 0 "$what: $2"
    [ -d "$work/.cairn/$1" ] || fail "$what: $2 is no new run"
}

# stop_job CASE ID[_TASK] VARIABLE...: the job runs until that case has begun.
stop_job() {
    running "$1" "exec bash $queue/${2%_*}" "SLURM_JOB_ID=${2%_*}" "${@:3}"
    typed "cairn stop $2"
    finish
    rm "$work/hold-$1"
}

# run_job ID VARIABLE...
run_job() {
    typed "exec bash $queue/$1" "SLURM_JOB_ID=$1" "${@:2}"
}

section "other lines leave the stopped run alone"
printf '%s\n' '#!/bin/sh' 'read -r _ <input' 'echo begun >"log$1"' './sim "$1" >"res$1"' >"$work/job.sh"
echo a >"$work/input"
expect_new 1 'cairn sbatch job.sh 1'
expect_new 2 'cairn sbatch job.sh 1' # while the first is queued
stop_job 1 1
expect_new 3 'cairn sbatch job.sh 2'
expect_text "$err" 'stopped run in .cairn/1 differs in its .*arguments.*--resume' "$what"
expect_new 4 'cairn sbatch --export=ALL,SEED=2 job.sh 1'
expect_new 5 'SEED=2 cairn sbatch job.sh 1'
expect_text "$err" 'differs in .SEED' "$what"
run_job 5
expect_code 73 "$what: a new run that would overwrite its file"
expect_text "$err" 'log1 belongs to the stopped run' "$what"

what="an edited script or input"
cp -p "$work/job.sh" "$room/job.sh" && echo : >>"$work/job.sh"
submit 6 'cairn sbatch job.sh 1'
expect_code 2 "$what"
expect_text "$err" 'job.sh has changed.*--start-over.*--resume' "$what"
submit 6 'cairn sbatch --test-only --resume 1'
expect_text "$err" 'job.sh has changed.* keeps the earlier text' "$what"
cat "$room/job.sh" >"$work/job.sh" && echo b >"$work/input"
submit 6 'cairn sbatch job.sh 1'
expect_code 2 "$what"
expect_text "$err" 'input file input has changed' "$what"
echo a >"$work/input"

what="the same line"
submit 7 'cairn sbatch --parsable ./job.sh 1'
expect_text "$err" 'resuming the stopped run in .cairn/1.*--start-over' "$what"
expect_new 8 'cairn sbatch job.sh 1' # while that is queued
run_job 7
expect_code 0 "$what"
expect_case 1 "$work/res1" 1
expect_new 9 'cairn sbatch job.sh 1' # after it has finished

what="a job that is still ending, and --start-over"
running 2 "exec bash $queue/3" SLURM_JOB_ID=3
submit 10 'STATE=COMPLETING cairn sbatch job.sh 2'
expect_code 1 "$what"
expect_new 10 'cairn sbatch job.sh 2' # while it runs
typed 'cairn stop 3' && finish
expect_new 11 'cairn sbatch --start-over job.sh 2'
expect_new 12 'cairn sbatch job.sh 2'

section "a run that 0.5.0 has submitted needs --resume"
line='cairn sbatch --wrap "./sim 1 >res1"'
expect_new 13 "$line"
stop_job 1 13
sed -i -E '/^(line|variable|session|outer-job|in-script)\b/d' "$work/.cairn/13/batch/queued" # 0.5.0 has none of these
expect_new 14 "$line"
submit 15 'STATE=CANCELLED cairn sbatch --resume 13' && run_job 15
expect_code 0 "$what"
expect_case 1 "$work/res1" 1

section "a script that has failed begins anew"
line='cairn sbatch --wrap "cairn snapshot; exit 3"'
submit 21 "$line" && run_job 21
expect_code 3 "$what"
has_committed "$work/.cairn/21" || fail "$what: it has no snapshot"
expect_new 22 "$line"

section "an array resumes its stopped tasks"
line='STATE=CANCELLED cairn sbatch --array=1-2 --wrap ". ./code.sh
    ./sim \$SLURM_ARRAY_TASK_ID >res\$SLURM_ARRAY_TASK_ID"'
echo : >"$work/code.sh"
submit 31 "$line"
run_job 31 SLURM_ARRAY_JOB_ID=31 SLURM_ARRAY_TASK_ID=1
stop_job 2 31_2 SLURM_ARRAY_JOB_ID=31 SLURM_ARRAY_TASK_ID=2
echo : >>"$work/code.sh"
submit 32 "$line"
expect_text "$err" 'other files: the input file code.sh has grown' "$what"
echo : >"$work/code.sh"
submit 32 "$line"
expect_text "$err" 'resuming .* finished tasks run again' "$what"
for task in 1 2; do
    run_job 32 SLURM_ARRAY_JOB_ID=32 "SLURM_ARRAY_TASK_ID=$task"
    expect_code 0 "$what: task $task"
done
expect_case 1 "$work/res1" 2
expect_case 2 "$work/res2" 1

section "a path that is too long is refused before the launch"
deep='name=$(printf %0200d 0); for _ in {1..16}; do mkdir -p $name && cd $name; done'
for line in 'cairn sbatch --wrap true' 'cairn true'; do
    submit 41 "$deep; $line"
    expect_code 2 "$what: $line"
    expect_text "$err" 'run directory is longer than 3040 bytes.*-dir' "$what: $line"
done
typed "$deep; $deep; cairn --dir $work/short true"
expect_text "$err" 'working directory is longer than' "$what"
report
