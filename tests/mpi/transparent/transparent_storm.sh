#!/bin/bash
# Messages without a pause, each of them checked, across snapshots and deaths: by lanes, and through
# the companions. A killed job resumes by the other way, as after a new placement of its ranks on
# hosts. KILLS=N makes it longer.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

storm=$(reachable "$build/tests/plain_storm")
kills=${KILLS:-1}

# begin_storm USES_LANES
begin_storm() {
    CAIRN_SHARED_MEMORY=$1 begin_transparent -n 3 --spares "$kills" --interval off -- "$storm" "$work/enough"
}

# A line is shown once, so new ones prove that all ranks have got past the last snapshot.
await_rounds() {
    await_text "$out" '^round ' $(($(grep -c '^round ' "$out") + 2))
}

# Rank 0's program has mapped its own port, and two parts of each other one.
has_lanes() {
    [ "$(grep -c 'memfd:cairn-disposable' "/proc/$(program_of 0)/maps")" -ge 5 ]
}

# survive USES_LANES
survive() {
    begin_storm "$1"
    for ((i = 1; i <= kills; i++)); do
        await_rounds
        take_snapshot
        kill_program $((RANDOM % 3))
        await_recoveries "$i"
    done
    await_rounds
    if has_lanes; then [ "$1" = 1 ]; else [ "$1" = 0 ]; fi || fail "lanes are $1, but the program's mappings differ"
    take_snapshot
    kill_job
}

survive 1
survive 0
# Ranks 0 and 1 share a host, and rank 2 has its own.
as_user+=(PLACEMENT=aab "LD_PRELOAD=$(reachable "$build/tests/preload_placement.so")")
begin_storm 1
await_rounds
: >"$work/enough"
finish
expect_code 0 "the storm"
expect_text "$out" "^all messages came once, whole and in order$" "the storm"
expect_text "$err" "restarted from snapshot" "the last launch"
expect_none_left "the storm"
report
