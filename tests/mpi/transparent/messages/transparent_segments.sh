#!/usr/bin/env bash
# timeout: 300
# Windows of MPI_Win_allocate under `cairn run --transparent`: the ranks of a host access each
# other's memory directly, no access crosses a cut, and any placement can follow. KILLS=N kills
# more.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
cp "$tools/plain_segments" "$tools/preload_placement.so" "$room/"

# placed PLACEMENT OPTION...: on the hosts that tests/mpi/preload/placement.c feigns.
placed() {
    what="placement $1"
    local as_user=("${as_user[@]}" "PLACEMENT=$1" CAIRN_IGNORE_VARIABLES=PLACEMENT
        "LD_PRELOAD=$room/preload_placement.so")
    begin_transparent -n 3 --interval off --restarts 100 "${@:2}" -- "$room/plain_segments"
}

# After two more rounds, each rank has checked all its memory in the others.
await_rounds() {
    await_text "$out" '^round' $(($(grep -c '^round' "$out") + 2))
}

echo "- kills while all ranks access each other"
placed a --spares "${KILLS:-3}"
await_text "$out" '^mapped 3$' 3
for ((kills = 1; kills <= ${KILLS:-3}; kills++)); do
    take_snapshot
    kill_program $((kills % 3))
    await_recoveries "$kills"
    await_rounds
done

echo "- placements that separate the ranks, and join them again"
touch "$work/read"
await_text "$out" '^reading$'
for placement in abc aab aaa; do
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    rm -f "$work/read"
    placed "$placement"
    await_text "$err" 'restarted from snapshot'
    await_rounds
done
touch "$work/finish"
finish
expect_code 0 "$what"
report
