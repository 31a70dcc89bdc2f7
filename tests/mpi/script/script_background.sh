#!/bin/bash
# What a script leaves running goes on, and stays protected, after the command has returned.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

# Checks the status of the command that has returned. From then on, `await` follows the supervisor.
expect_background() {
    expect_code "$1" "$what"
    pid=$(supervisor_of 0) || give_up "$what: the run does not go on"
}

expect_state() {
    "${as_user[@]}" "$cairn" status --json "$dir" >"$room/status"
    show=$room/status expect_text "$room/status" "\"state\": ?\"$1\"" "$what"
}

stop_it() {
    run "${as_user[@]}" "$cairn" stop "$@" "$dir"
    expect_code 0 "$what: the stop"
    expect_state stopped
}

resume_it() {
    run "${as_user[@]}" "$cairn" resume "$dir"
    expect_background "$1"
}

let_it_end() {
    open_ranks
    until_true "$limit" is_dead "$pid" || give_up "$what: the run does not end"
    expect_none_left "$what"
}

for CAIRN_PID_NAMESPACE in 1 0; do
    start_anew "a kill, a stop and a resume, with CAIRN_PID_NAMESPACE=$CAIRN_PID_NAMESPACE"
    export CAIRN_PID_NAMESPACE
    write_job <<'END'
setsid sh -c "$gated" a >>a 2>&1 &
nohup sh -c "$gated" b >>b 2>&1 &
(while kill -0 $$; do sleep 0.1; done; echo gone >>watcher) 2>/dev/null &
echo $RANDOM$RANDOM | tee once
exit 3
END
    run_transparent --interval off -- "$job"
    expect_background 3
    once=$(cat "$out")
    expect_state running
    await "the snapshot after the script" has_snapshot_above 0
    must_kill "$(keeper_of 0)" && await_step 0 2
    stop_it
    resume_it 3
    let_it_end
    expect_state failed
    expect_lines <(cat "$work"/{a,b,watcher,once}) "$what" {a,b}' '{begins,ends} gone "$once"
done
unset CAIRN_PID_NAMESPACE

start_anew "the caller kills some jobs, and the others go on"
write_job <<'END'
sleep 1000 &
echo $! >orphan
(sleep 1000 & echo $! >child; wait $!; echo "child $?") 2>/dev/null &
mpirun -n 2 sh -c "$gated" step >log 2>&1 &
echo $! >launcher
sh -c "$gated" sibling &
echo first >result
END
run_transparent -- "$job"
expect_background 0
await_step 1
echo edited >"$work/result"
kill "$(cat "$work/orphan")" "$(cat "$work/launcher")"
kill -KILL "$(cat "$work/child")"
await_text "$out" "child 137"
await "the end of the step" step_has_ended 1
let_it_end
expect_state finished
expect_lines <(cat "$out" "$work/result") "$what" 'sibling '{begins,ends} 'child 137' edited

start_anew "a lock that no job has is released"
write_job <<<'sh -c "$gated" helper 9>&- &'
run "${as_user[@]}" bash -c 'exec 9>lock && flock 9 && "$@"' - "$cairn" --dir "$dir" "$job"
expect_background 0
await "the lock" flock -n "$work/lock" true
stop_it
run "${as_user[@]}" "$cairn" --dir "$dir" "$job"
expect_code 2 "the same line in the DIR of its stopped jobs"
resume_it 0
let_it_end

start_anew "a step goes on, and the pipes end with the script"
write_job <<'END'
nohup mpirun -n 2 sh -c "$gated" step >log 2>&1 7>&- &
seq 20000
printf last
END
run "${as_user[@]}" bash -c 'x=$(yes | "$@" 2>&1 7>&1) && printf %s "$x"' - "$cairn" --dir "$dir" "$job"
expect_background 0
cmp "$out" <(seq 20000 && printf last) || fail "$what: the output differs"
await_step 1
kill_step 1
stop_it
resume_it 0
let_it_end
expect_state finished
expect_lines "$work/log" "$what" 'step '{begins,begins,ends,ends}

start_anew "a pipe lasts as long as a process has it"
write_job <<'END'
sh -c "$gated" writer &
sleep 1000 >/dev/null &
END
begin "${as_user[@]}" bash -c '{ "$@"; echo "returned $?"; } | cat' - "$cairn" --dir "$dir" "$job"
await_text "$out" returned
open_ranks
finish
expect_background 0
expect_lines "$out" "$what" 'writer '{begins,ends} 'returned 0'
stop_it
expect_none_left "$what"

start_anew "the same line starts again beside what it has left"
write_job <<<'sh -c "$gated" helper >$$.log &'
run "${as_user[@]}" bash -c '"$@" && "$@"' - "$cairn" "$job"
expect_code 0 "$what"
open_ranks
expect_none_left "$what"
expect_lines <(cat "$work"/*.log) "$what" 'helper '{begins,begins,ends,ends}

for status in 0 3; do
    start_anew "the same line starts again after status $status, also if its jobs are stopped or over"
    rm -rf "$work"/*.cairn*
    write_job <<<'sh -c "$gated" helper >/dev/null & echo ran >>count; exit $1'
    run "${as_user[@]}" bash -c '"$@"; "$1" stop; "$@"; "$@"' - "$cairn" "$job" $status
    expect_code $status "$what"
    open_ranks
    expect_none_left "$what"
    run "${as_user[@]}" "$cairn" "$job" $status
    expect_code $status "$what"
    expect_lines "$work/count" "$what" ran ran ran ran
done

start_anew "the failure of a script does not replace its snapshot"
write_job <<END
await_status() { until [ -s "$room/status-wanted" ]; do sleep 0.1; done; }
{ await_status && sh -c "\$gated" monitor; } >log &
await_status
exit "\$(stat -c %s "$room/status-wanted")"
END
begin_transparent --interval off -- "$job"
await_step 0
take_snapshot
printf x >"$room/status-wanted"
finish
expect_background 1
await_text "$work/log" begins # An open log is no finished file, and so rolls back.
stop_it --force
printf xx >"$room/status-wanted"
resume_it 2
what="a script that has returned is repeated only on request"
must_kill "$(keeper_of 0)"
until_true "$limit" is_dead "$pid" || give_up "$what: the run does not end"
expect_text "$err" "would repeat the end of the script" "$what"
resume_it 2
let_it_end

start_anew "a resumed command does not return before its output is final"
write_job <<END
echo "---- header"
until [ -e "$room/patch" ]; do sleep 0.1; done
/usr/bin/python3 -c 'import os; os.pwrite(1, b"true", 0)'
sh -c "\$gated" monitor >log &
END
begin_transparent --interval off -- "$job"
await_text "$out" header
kill -TERM "$pid" && finish
# The output now begins elsewhere, so the script gets a proxy instead of the file.
begin "${as_user[@]}" sh -c 'echo before && exec "$@"' sh "$cairn" resume "$dir"
await_step 0 2
: >"$room/patch"
await_text "$err" "The command waits for them"
open_ranks
finish
expect_code 0 "$what"
expect_lines "$out" "$what" before "true header"

report
