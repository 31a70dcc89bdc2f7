#!/bin/bash
# wide
# covers: src/rank/snapshot/storage src/command/supervisor/monitor src/command/client
# SIGKILL follows SIGTERM while the last snapshot is being written. The one before it must be
# intact, although only one is kept, and also on a disk that has no space for two.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/mpi/script/notice.bash
. "$(dirname "$0")/notice.bash"

command=(--script --interval off --keep 1 -- "$job")
as_user+=("GATE=$room/gate" "LD_PRELOAD=$(reachable "$tools/preload_gate.so")")

has_estimate() {
    "$cairn" status --json "$dir" | grep -Eq '"seconds_to_stop": ?[1-9]'
}

# Leaves a snapshot of each part, and a line that is newer.
begin_and_save() {
    begin_transparent "${command[@]}"
    allow_round 0
    await "the duration of a stop" has_estimate
    "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || give_up "$what: there is no snapshot"
    allow_round 1
    cksum "$(step_dir "$part")/snapshots/$(committed "$(step_dir "$part")")"/*.h5 >"$room/sums"
}

expect_intact() {
    cut -d ' ' -f 3 "$room/sums" | xargs cksum | cmp -s - "$room/sums" || fail "$what: the snapshot has changed"
    run "${as_user[@]}" "$cairn" verify "$dir"
    expect_code 0 "$what: verify"
    begin_transparent "${command[@]}"
    expect_all_rounds
    rm -rf "$dir" "$work/lines"
}

# leave_free KIB: fills the small disk.
leave_free() {
    fallocate -l "$(($(df -k --output=avail "$room/small" | tail -n 1) - $1))KiB" "$room/small/filler"
}

snapshot_kib() {
    du -skc "$dir/snapshots" "$(step_dir 1)/snapshots" | tail -n 1 | cut -f 1
}

# kill_at PART FILE [tight]: kills when that part has created this file of its last snapshot.
kill_at() {
    part=$1 what="a kill at $2 of part $1 ${3-}"
    GATE_AT="$(step_dir "$part")/snapshots/*/$2" begin_and_save
    [ -z "${3-}" ] || leave_free $(($(snapshot_kib) * 2 + 512))
    : >"$room/gate" && give "$room/gate"
    kill -TERM "$pid"
    await "the last snapshot" test -x "$room/gate"
    kill_job
    rm -f "$room/gate" "$room/small/filler"
    expect_intact
}

kill_at 1 '*-000000.h5.*'
kill_at 1 'snapshot.h5.*'
kill_at 0 'snapshot.h5.*'

small_disk 128m || report
dir=$room/small/run
export CAIRN_DISK_RESERVE=0
kill_at 1 'snapshot.h5.*' tight

what="no space for the last snapshot"
begin_and_save
leave_free 16
kill -TERM "$pid"
await_text "$err" 'step 1: .* is the only one, so it stays'
kill_job
rm "$room/small/filler"
expect_intact
report
