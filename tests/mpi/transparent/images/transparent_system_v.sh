#!/bin/bash
# A rollback removes the System V objects that no keeper has removed, and names those that it cannot
# roll back. unit/test_tree_system_v.c tests their contents.
in_memory=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
command -v ipcmk >/dev/null || skip "ipcmk is missing"
key=$((0x44000000 + 2 * $$))
command=(-n 2 --interval off -- "$(reachable "$tools/plain_system_v")" "$gates" "$key")

save_at_first_gate() {
    begin_transparent "${command[@]}" "$@"
    await_text "$err" 'is at gate 1' 2
    take_snapshot
}

# expect_objects_left [STATUS]
expect_objects_left() {
    open_gates
    finish
    expect_code "${1:-0}" "$what"
    "${ordinary[@]}" ipcrm -Q "$key" -S "$key" -Q $((key + 1)) -S $((key + 1)) ||
        fail "$what: the program's objects are gone"
}

has_ended() {
    ! keeper_of "$1"
}

afresh "a rank fails after another has ended"
foreign=$(ipcmk -Q -p 0666 | tr -dc 0-9)
save_at_first_gate "$(awk -v id="$foreign" '$2 == id { print $1 }' /proc/sysvipc/msg)"
: >"$gates/1"
await_text "$err" 'rank 1 is at gate 2'
await "the end of rank 0" has_ended 0
kill_program 1 && await_text "$err" 'rank 1 is at gate 2' 2
expect_objects_left 88
expect_text "$err" "warning: NOT EXACT: .* message queue \(id $foreign\) .* not rolled back" "$what"
ipcrm -q "$foreign" || fail "$what: the foreign queue is gone"

afresh "the whole job is killed"
save_at_first_gate
kill -STOP "$(keeper_of 0)" "$(keeper_of 1)"
kill_job
begin_transparent "${command[@]}"
expect_objects_left
expect_no_text "$err" 'is at gate 1' "$what"
report
