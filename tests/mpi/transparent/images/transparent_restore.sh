#!/bin/bash
# Without memory to spare, a restore reads the image in pieces and the companion never holds all of
# it, after a relaunch, on a spare or in a rollback from disk. Damage leads to the previous
# snapshot, also if it comes between the check and the second read.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
mib=64
make_reference 2
steps+=("1@0:memory=$mib")
cp "$tools/preload_gate.so" "$room/"

peak_of() {
    awk '$1 == "VmHWM:" { print int($2 / 1024) }' "/proc/$(companion_of "$1")/status"
}

# Rank 0 has a small program, and rank 1 a large one.
expect_no_copy() {
    [ "$(peak_of 1)" -lt $(($(peak_of 0) + mib / 2)) ] ||
        fail "$what: the companions have taken $(peak_of 0) and $(peak_of 1) MiB"
}

part_of() {
    printf '%s/snapshots/%06d/process-%06d.h5' "$dir" "$(newest_snapshot)" "$1"
}

damage() {
    printf 'damaged!' | dd of="$1" bs=1 seek=$(($(stat -c %s "$1") / 2)) conv=notrunc status=none
}

has_open() {
    inspect find "/proc/$(companion_of "$1")/fd" -lname "$2" | grep -q .
}

afresh "relaunched; damaged between the check and the read"
plain_user=("${as_user[@]}")
as_user+=("LD_PRELOAD=$room/preload_gate.so" "GATE=$room/gate" "GATE_AT=${steps[0]}" "CAIRN_COPY_SIZE=$((mib / 4))")
begin_transparent -n 2 --interval off --no-incremental -- "${steps[@]}"
as_user=("${plain_user[@]}")
reach 1 && take_snapshot
reach 2 && kill_program 0 && await_text "$notes" 'restarted from snapshot 1 '
expect_no_copy
reach 3 && take_snapshot
second=$(newest_snapshot)
: >"$room/gate" && kill_program 0
await "the check of the image" has_open 1 "${steps[0]}"
damage "$(part_of 1)" && open_gate
await_text "$notes" 'restarted from snapshot 1 ' 2
expect_text "$notes" "rank 1 cannot read snapshot $second: .*checksum does not match" "$what"
expect_text "$err" "snapshot $second not used: .*checksum does not match" "$what"
expect_completion

afresh "in place: rank 0 has kept its copy, and rank 1 has none"
as_user+=("CAIRN_COPY_SIZE=$((mib / 4))")
begin_transparent -n 2 --spares 2 --interval off -- "${steps[@]}"
reach 1 && take_snapshot
reach 2 && kill_program 0 && await_recoveries 1
reach 3 && expect_no_copy && take_snapshot
rm "$(part_of 0)"
reach 4 && kill_program 1 && await_recoveries 2
reach 5 && expect_no_copy
expect_completion
expect_count "$notes" 'recovered in place' 2
expect_count "$notes" '; restart ' 0
report
