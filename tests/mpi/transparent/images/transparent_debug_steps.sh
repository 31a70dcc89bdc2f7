#!/usr/bin/env bash
# shellcheck disable=SC2016 # for the job script
# covers: src/command/cli/debug src/command/supervisor/steps/files.c
# `cairn debug` on a step of a job script, with a real gdb and as an ordinary user.
plain_environment=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=../debugged.bash
. "$(dirname "$0")/../debugged.bash"
command -v gdb >/dev/null || skip "there is no gdb"
need_user_namespaces

dir=$work/cairn-job.sh
solver='mpirun --oversubscribe -n 2 ./solver'
to_crash=(-- -batch -ex continue -ex backtrace)

save() {
    "${as_user[@]}" "$cairn" snapshot "$dir" >"$room/said" 2>&1 || show=$room/said give_up "$what: the snapshot"
}

# start_script WAITING LINE...: runs these lines up to a snapshot, once so many ranks wait.
start_script() {
    fresh
    build_solver -O0
    printf '%s\n' '#!/bin/bash' "${@:2}" >"$work/job.sh" && chmod 755 "$work/job.sh"
    give "$work"
    begin "${as_user[@]}" "$cairn" ./job.sh
    await_text "$out" waits "$1"
    save
}

debug() {
    fingerprint "$work" >"$work.before"
    run "${as_user[@]}" "$cairn" debug "$@"
    expect_none_left "$what"
    expect_unchanged "$work"
}

count_snapshots() {
    find "$dir/steps" -name snapshot.h5 | wc -l
}

what='a script that tidies up after its step has crashed'
start_script 2 'mpirun -n 1 true' "$solver" 'status=$?' 'mv history history.old' 'echo ended >>ends' 'exit $status'
save
touch "$work/gate"
finish
expect_code 139 "$what"
expect_text "$err" "to debug the crash from snapshot [0-9]+: .*cairn debug --step 2 --rank 1 .*cairn-job.sh$" "$what"

what='gdb on the rank that has crashed'
debug "${to_crash[@]}"
expect_code 0 "$what"
expect_crash_shown "$out"

what='the files of the snapshot, and a script that stays stopped'
copy=$dir/debugger-copy/work
debug --rank 0 -- -batch -ex "shell cat $copy/history" -ex continue -ex "shell ls $copy"
expect_text "$out" '^early$' "$what"
expect_no_text "$out" '^after the gate$' "$what"
expect_no_text "$out" '^(ends|history.old)$' "$what"

what='an earlier snapshot of the step'
debug --from 1 "${to_crash[@]}"
expect_crash_shown "$out"
debug --from 99 "${to_crash[@]}"
expect_code 66 "$what"

what='a step without a snapshot'
debug --step 1
expect_code 66 "$what"
expect_text "$err" 'no snapshot from which that step' "$what"

what='the step does not run again'
run "${as_user[@]}" "$cairn" resume
expect_code 139 "$what"
[ "$(xargs <"$work/history.old")" = 'early after the gate' ] || fail "$what: $(cat "$work/history.old")"

if [[ $room == /tmp/* ]]; then
    what='a temporary file that the script has removed after the crash'
    start_script 2 'set -e' "mkdir $room/state/scratch" "trap 'rm -r $room/state/scratch' EXIT" \
        "$solver $room/state/scratch/history"
    touch "$work/gate"
    finish
    debug "${to_crash[@]}"
    expect_crash_shown "$out"
fi

what='a stopped script with two steps'
start_script 4 "$solver one one.late &" "$solver two two.late" wait
kill -TERM "$pid" && finish
touch "$work/gate"
debug --step 1 --rank 1 "${to_crash[@]}"
expect_crash_shown "$out"

what='a finished script keeps no snapshot of a step that has crashed'
run "${as_user[@]}" "$cairn" resume
expect_code 0 "$what"
[ "$(count_snapshots)" = 0 ] || fail "$what"

what='nor does a script that has begun its next step'
start_script 2 "$solver" "mpirun -n 1 sh -c 'echo next; until [ -e end ]; do sleep 0.1; done'"
touch "$work/gate"
await_text "$out" next
[ ! -e "$dir/steps/000001/snapshots" ] || fail "$what"
touch "$work/end"
finish
expect_code 0 "$what"
report
