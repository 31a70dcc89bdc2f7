#!/usr/bin/env bash
# shellcheck disable=SC2016 # for gdb, and for inner shells
# covers: src/command/cli/debug src/transparent/companion/debugger.c
# covers: src/foundation/rundir/debugging.c
# `cairn debug` with a real gdb, as an ordinary user and with Cairn's defaults.
plain_environment=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=../debugged.bash
. "$(dirname "$0")/../debugged.bash"
command -v gdb >/dev/null || skip "there is no gdb"
need_user_namespaces

# start_run ARGUMENT...: `cairn` with these, up to a snapshot at the gate.
start_run() {
    fresh
    build_solver -O0
    echo mine >"$work/doomed"
    mkdir "$work/sealed" && echo mine >"$work/sealed/input" && chmod 555 "$work/sealed"
    give "$work"
    begin "${as_user[@]}" "$cairn" "$@"
    await_text "$out" waits 2
    take_snapshot
}

crash() {
    touch "$work/gate"
    finish
    expect_code 139 "$what"
    fingerprint "$work" "$room/state" >"$work.before"
}

debug() {
    run "${as_user[@]}" "$cairn" debug "$@"
}

expect_no_trace() {
    expect_none_left "$what"
    expect_unchanged "$work" "$room/state"
}

# refuses STATUS PATTERN ARGUMENT...
refuses() {
    debug "${@:3}"
    expect_code "$1" "$what"
    expect_text "$err" "$2" "$what"
}

# begin_gdb RANK: starts the command in a process group of its own. `say` types into gdb, whose
# process is $gdb.
begin_gdb() {
    rm -f "$room/typed" && mkfifo -m 666 "$room/typed" && exec {typed}<>"$room/typed"
    begin "${as_user[@]}" setsid env --default-signal sh -c 'exec "$@" <"$0"' "$room/typed" "$cairn" debug --rank "$1"
    say 'echo attached\n'
    await_text "$out" attached
    gdb=$(pgrep -P "$pid" -x gdb)
}

say() {
    printf '%s\n' "$@" >&"$typed"
}

solver=(mpirun --oversubscribe -n 2 ./solver)
to_crash=(--rank 1 -- -batch -ex continue -ex backtrace)
dir=$work/cairn-solver
copy=$dir/debugger-copy/work

what='a run that is running'
start_run "${solver[@]}"
"${as_user[@]}" "$cairn" debug >"$room/said" 2>&1 </dev/null
[ $? = 2 ] && grep -q 'is running' "$room/said" || show=$room/said fail "$what"

what='the message about the crash'
kill -TERM "$pid" && finish
touch "$work/gate"
run "${as_user[@]}" "$cairn" resume
expect_code 139 "$what"
expect_text "$err" "to debug the crash from snapshot [0-9]+: .*cairn debug --rank 1 .*cairn-solver$" "$what"
fingerprint "$work" "$room/state" >"$work.before"

what='gdb on the crash'
debug "${to_crash[@]}"
expect_code 0 "$what"
expect_crash_shown "$out"
expect_no_trace

what='the ranks are stopped, with the files of the snapshot'
begin_gdb 1
expect_text "$out" 'await_gate \(rank=1\) at solver.c' "$what"
say 'thread apply all backtrace'
await_text "$out" 'stand_by .* at solver.c'
"${as_user[@]}" "$cairn" snapshot "$copy/cairn-solver" >"$room/said" 2>&1 && fail "$what: the copy has been saved"
show=$room/said expect_text "$room/said" 'takes no snapshots' "$what"
[ "$(cat "$copy/history" "$copy/doomed" | xargs)" = 'early mine' ] || fail "$what: $(cat "$copy/history")"
[ ! -e "$copy/result" ] || fail "$what: rank 0 has gone on"
"${as_user[@]}" "$cairn" debug >"$room/said" 2>&1 </dev/null
[ $? = 2 ] && grep -q 'another `cairn debug`' "$room/said" || show=$room/said fail "a second session"

what='Ctrl-C belongs to gdb'
rm "$copy/gate"
say continue
await "the release" test -e "$copy/cairn-solver/status/released"
kill -INT -- "-$pid"
await_text "$out" 'received signal SIGINT'
touch "$copy/gate"
say continue
await_text "$out" 'cell \+= 1'
expect_crash_shown "$out"
say 'quit 7'
finish
expect_code 7 "$what"
expect_no_trace

what='a killed gdb'
begin_gdb 0
must_kill "$gdb"
finish
expect_code 137 "$what"
expect_no_trace

what='a killed command'
begin_gdb 1
must_kill "$pid"
finish
expect_none_left "$what"
[ -d "$copy" ] || fail "$what: there is no copy for the next session to remove"
debug "${to_crash[@]}"
expect_crash_shown "$out"
expect_no_trace

what='Ctrl-C during the copy'
mkdir -m 755 "$room/slow"
printf '#!/bin/sh\necho copies\nexec sleep infinity\n' >"$room/slow/cp" && chmod 755 "$room/slow/cp"
begin "${as_user[@]}" "PATH=$room/slow:$PATH" setsid env --default-signal "$cairn" debug
await_text "$out" copies
kill -INT -- "-$pid"
finish
expect_code 130 "$what"
expect_no_trace

what='wrong requests'
refuses 2 'the ranks are 0 to 1' --rank 2
refuses 2 'give one DIR' "$dir" more
refuses 66 'cannot be resumed' --from 99
expect_no_trace

what='an earlier snapshot, and a program that was built anew'
build_solver -O2 -fstack-protector-all
debug --from 1 "${to_crash[@]}"
expect_crash_shown "$out"

what='the run can still be resumed'
run "${as_user[@]}" "$cairn" resume
expect_code 139 "$what"
[ "$(xargs <"$work/history")" = 'early after the gate' ] || fail "$what: $(cat "$work/history")"

what='a rank that the run lacks'
run "${as_user[@]}" "$cairn" debug --rank 2 "$dir"
expect_text "$err" 'the ranks are 0 to 1' "$what"

what='cairn rm after a killed command'
chmod 755 "$work/sealed"
begin_gdb 1
must_kill "$pid"
finish
expect_none_left "$what"
run "${as_user[@]}" "$cairn" rm --force "$dir"
[ ! -e "$dir" ] || fail "$what: $(ls "$dir") is left"

what='a file outside, which the rollback would change'
dir=$room/state/run
start_run --dir "$dir" "${solver[@]}" history "$room/state/late"
crash
refuses 66 'state/late is outside the working directory' "$dir" "${to_crash[@]}"
expect_no_trace

what='a file outside, which the program would change'
start_run --dir "$dir" "${solver[@]}" history "$room/state/late"
kill -TERM "$pid" && finish
echo mine >"$room/state/late" && give "$room/state/late" && touch "$work/gate"
fingerprint "$work" "$room/state" >"$work.before"
debug "$dir" "${to_crash[@]}"
expect_text "$err" 'state/late is outside the working directory' "$what"
expect_no_trace

if [[ $room == /tmp/* ]]; then
    what='--share-temporary'
    debug "$dir" --share-temporary "${to_crash[@]}"
    expect_crash_shown "$out"
    [ "$(xargs <"$room/state/late")" = 'mine late' ] || fail "$what: $(cat "$room/state/late")"
fi

what='a run with a spare, and a wrapper'
start_run --dir "$dir" --spares 1 --watch mpi mpirun --oversubscribe -n 2 sh -c './solver; exit $?'
crash
debug "$dir" "${to_crash[@]}"
expect_crash_shown "$out"
expect_no_trace

what='a program without a launcher'
fresh
begin "${as_user[@]}" "$cairn" --dir "$dir" sh -c 'echo waits; until [ -e gate ]; do sleep 0.1; done; kill -SEGV $$'
await_text "$out" waits
take_snapshot
kill -TERM "$pid" && finish
touch "$work/gate"
fingerprint "$work" "$room/state" >"$work.before"
debug "$dir" -- -batch -ex continue
expect_text "$out" 'received signal SIGSEGV' "$what"
expect_no_trace
run "${as_user[@]}" "$cairn" resume "$dir"
expect_text "$err" 'to debug the crash from snapshot' "$what"
report
