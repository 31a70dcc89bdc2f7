#!/usr/bin/env bash
# timeout: 300
# The standard streams of a job script and its steps: each line once and in order, through rollbacks.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
program=$(reachable "$tools/plain_streams")
log=$room/state/job.log

# Like a batch system, appends both streams to $log.
begin_logged() {
    out=$log err=$log
    touch "$log" && give "$log"
    "${as_user[@]}" "$cairn" run --transparent --script --dir "$dir" --grace "$patience" --interval off -- "$job" \
        >>"$log" 2>&1 </dev/null &
    pid=$!
    started+=("$pid")
    show=$log
}

# expect_lines FILE WHAT LINE...
expect_lines() {
    diff <(printf '%s\n' "${@:3}") "$1" >"$room/difference" || show=$room/difference fail "$2: ${1##*/} differs"
}

# A script that calls `gate NAME` waits for $work/NAME.
# shellcheck disable=SC2016 # for the script
gate='gate() { until [ -e "$1" ]; do sleep 0.02; done; } 2>/dev/null'

echo "- standard error apart: rollbacks of the script and of a step; reopened streams"
fresh
write_job <<EOF
$gate
echo one >&2
echo two >/dev/stderr
echo three | tee /dev/stdout
exec 3>>/dev/fd/1 4>/dev/stderr
[ -t 1 ] || [ -t 2 ] || echo "no terminal" >&3
gate 1
echo four >&4
echo five >&3
gate 2
mpirun -n 2 $program gate=3 gate=4
echo six >&2
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" 'no terminal'
take_snapshot
touch "$work/1"
await_text "$out" five
await_text "$err" four
kill_program 0
await "the relaunch" has_step_events 0 computing 2
touch "$work"/{2,3}
await_text "$err" 'at 4'
in_step 1 kill_program 1
await_step 1 2
touch "$work/4"
finish
expect_code 0 "apart"
expect_lines "$out" "apart" three three 'no terminal' five
expect_lines "$err" "apart" one two four 'at 3' 'at 4' six

expect_none_left "the end"
report
