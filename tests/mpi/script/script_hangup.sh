#!/bin/bash
# A hang-up stops the run, unless its program would survive it.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

start_logged() {
    start_anew "$1"
    notes=$dir/log/mpirun.log
}

expect_survival() {
    await_text "$notes" 'the run goes on after signal 1'
    open_ranks
    until_true "$limit" is_dead "$pid" || give_up "$what: the run does not end"
    expect_text "$dir/run.json" '"finished": true' "$what"
}

for wrapper in nohup 'nice env timeout 900 nohup' 'nohup mpirun -n 1'; do
    start_logged "$wrapper, with a hang-up during the start"
    read -ra words <<<"$wrapper"
    begin_transparent -- "${words[@]}" sh -c "$gated" job
    await "the supervisor" supervisor_of 0
    kill -HUP "$pid"
    expect_survival
    finish
    expect_code 0 "$what"
    expect_lines "$out" "$what" 'job '{begins,ends}
done

start_logged "a program that does not ignore it is saved"
begin_transparent --interval off -- sh -c "$gated" job
await_text "$out" begins
kill -HUP "$pid"
finish
expect_code 85 "$what"
has_snapshot_above 0 || fail "$what: there is no snapshot"

start_logged "the program inherits the effect of nohup"
run "${as_user[@]}" nohup "$cairn" sh -c 'kill -HUP $$; echo alive'
expect_lines "$out" "$what" alive

start_logged "a signal to the group counts once, however late the command passes it on"
set -m
begin_transparent --interval off -- sh -c "$gated" job
set +m
await_step 0
companion=$(companion_of 0)
kill -STOP "$pid" "$companion"
kill -TERM -- "-$pid"
await_text "$notes" 'stopping after a last snapshot'
nap 0.1 # two signals within 50 ms count as one anyway
kill -CONT "$pid"
await "the signal to be taken" grep -q '^ShdPnd:.0*$' "/proc/$pid/status"
kill -CONT "$companion"
finish
expect_code 85 "$what"
has_snapshot_above 0 || fail "$what: there is no snapshot"

# The command leads the session of a terminal, so its end is a logout.
on_terminal() {
    begin "${as_user[@]}" SHELL=/bin/sh script -qec "exec $cairn --dir $dir $job" /dev/null
}

start_logged "a program goes on printing to a terminal that is closed"
write_job <<<'trap "" HUP; sh -c "$gated" job; true'
on_terminal
await_text "$out" begins
must_kill "$pid" && finish 2>/dev/null
pid=$(supervisor_of 0)
expect_survival

start_logged "a shell with job control sends no signal to what a script has left"
write_job <<<'sh -c "$gated" job &'
begin "${as_user[@]}" SHELL=/bin/sh script -qec "set -m; $cairn --dir $dir $job; echo returned; sleep 1000" /dev/null
await_text "$out" returned
must_kill "$pid" && finish 2>/dev/null
open_ranks
expect_none_left "$what"
expect_text "$dir/run.json" '"finished": true' "$what"

for wrapper in nohup setsid; do
    start_logged "a logout after the script has left a job under $wrapper"
    write_job <<<"$wrapper"' sh -c "$gated" job >log 2>&1 & until grep -qs begins log; do sleep 0.1; done'
    on_terminal && finish
    pid=$(supervisor_of 0)
    expect_survival
    expect_text "$work/log" 'job ends' "$what"
done

start_logged "a logout stops any other job"
write_job <<<'sh -c "$gated" job >log &'
on_terminal && finish
expect_none_left "$what"
expect_text "$notes" 'stopping after a last snapshot' "$what"

report
