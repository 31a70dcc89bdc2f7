#!/usr/bin/env bash
# `cairn status` shows a job script with its steps.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

# shows PATTERN [OPTION...]
shows() {
    "${as_user[@]}" "$cairn" status "${@:2}" "$dir" >"$room/report" 2>&1 &&
        tr -s ' \n' ' ' <"$room/report" | grep -Eq -- "$1"
}

expect_shown() {
    shows "${@:2}" || show=$room/report fail "$1: '$2' is not shown"
}

write_job <<'JOB'
mpirun -n 1 sh -c 'exit 3'
mpirun -n 2 sh -c "$gated" left &
until [ -e second ]; do sleep 0.1; done
mpirun -n 1 sh -c "$gated" right
wait
JOB
begin_transparent --interval 1 -- "$job"
await_step 2
await "a snapshot of the step" shows '2 ranks on [^;]*; snapshot [1-9]'
expect_shown "a step runs" 'steps 2, of which 1 has ended 1 failed .* exit status 3 2 running .* mpirun -n 2 sh -c'
expect_shown "the stacks of the step" 'waiting ranks: . of 2|no rank answers' --stacks

touch "$work/second"
await_step 3
shows . --stacks && fail "--stacks has chosen one of two steps"
expect_text "$room/report" '2 steps are running: give the directory of one' "the stacks of two steps"
in_step 2 kill_program 1
await_step 2 2
expect_shown "a failure" 'failures none of the script itself .* 1 failure, .* last: rank 1 was killed'
expect_shown "JSON" '"steps": \{ "total": 3, "ended": 1, .*"exit_status": 3,.*"cause": "rank 1 was killed' --json

"${as_user[@]}" "$cairn" stop "$dir" >/dev/null
finish
expect_shown "a stop" ': stopped .* 2 stopped .* 3 stopped .* to resume'
open_ranks
run_transparent -- "$job"
expect_code 0 "the resumed script"
expect_shown "the end" 'of which 3 have ended 1 failed .* 2 finished .* 3 finished'
report
