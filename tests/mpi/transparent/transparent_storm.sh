#!/bin/bash
# Messages without a pause, each of them checked, across snapshots and deaths: by lanes, and through the
# companions. A killed job resumes by the other way, as after a new placement of its ranks on hosts.
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/common.sh"

storm=$(reachable "$build/tests/plain_storm")
kills=${KILLS:-2}

# begin_storm USES_LANES
begin_storm() {
    CAIRN_SHARED_MEMORY=$1 begin_transparent -n 3 --spares "$kills" --interval 0.05 -- "$storm" "$work/enough"
}

# How many lanes to other ranks rank 0's program has mapped, with their fronts.
has_lanes() {
    [ "$(grep -c 'memfd:cairn-disposable' "/proc/$(program_of 0)/maps")" -ge 5 ]
}

# kill_in_place USES_LANES
kill_in_place() {
    for ((i = 1; i <= kills; i++)); do
        await_snapshot
        await_snapshot
        kill_program $((RANDOM % 3))
        await_recoveries "$i"
    done
    await_snapshot
    if [ "$1" = 1 ]; then
        await "lanes after a recovery" has_lanes
    elif has_lanes; then
        fail "there are lanes without shared memory"
    fi
}

begin_storm 1
await_text "$out" "the storm has begun"
kill_in_place 1
kill_job

begin_storm 0
kill_in_place 0
kill_job

begin_storm 1
await_snapshot
: >"$work/enough"
finish
expect_code 0 "the storm"
expect_text "$out" "^all messages came once, whole and in order$" "the storm"
expect_text "$err" "snapshot [0-9]+" "the last launch resumes"
expect_none_left "the storm"
report
