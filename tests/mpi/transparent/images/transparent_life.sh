#!/usr/bin/env bash
# The tasks of docs/reference/running.md with --transparent: status, snapshot, keep, a killed
# rank, stop, go back and resume. The output and the files are those of an undisturbed run.
# timeout: 120
plain_environment=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

# as COMMAND [ARGUMENT...]: that command of cairn for the run, from a second terminal.
as() {
    timeout "$patience" "${as_user[@]}" "$cairn" "$1" "$dir" "${@:2}"
}

expect_state() {
    as status --json >"$room/status"
    show=$room/status expect_text "$room/status" "\"state\": \"$1\"" "$what"
}

# From another working directory.
begin_resume() {
    forget_notes
    begin "${as_user[@]}" env -C / "$cairn" resume "$dir" "$@"
}

stop() {
    as stop >/dev/null || fail "$what: it does not stop"
    finish
    expect_code 85 "$what"
    expect_state stopped
}

make_reference 2
afresh "start"
begin_transparent -n 2 --interval 1h --keep 1 -- "${steps[@]}"
reach 2
first=$(as snapshot) || give_up "$what: no snapshot"
as keep "$first" >/dev/null || fail "$what: it cannot be kept"
expect_state running

what="a killed rank"
reach 3
kill_program 1
await_recoveries 1
reach 4
stop
collect_output
expect_text "$room/status" '"cause": ".*signal 9' "$what"

what="resume"
begin_resume
reach 5
stop
collect_output
grep -m 5 '^phase' "$room/reference.out" | diff - <(grep '^phase' "$room/shown") || fail "$what: the output differs"

what="branch"
run "${as_user[@]}" "$cairn" run --transparent -n 2 --dir "$dir.2" --from "$dir" -- "${steps[@]}"
expect_code 2 "$what"
expect_text "$err" 'does not work with snapshots of whole processes' "$what"

what="go back, and finish"
open_gates
begin_resume --from "$first"
finish
expect_code 0 "$what"
expect_text "$notes" "restarted from snapshot $first " "$what"
cmp "$room/reference.out" "$out" || fail "$what: the output differs"
diff -rq "$room/reference" "$work" || fail "$what: the files differ"
expect_state finished
expect_none_left "$what"

report
