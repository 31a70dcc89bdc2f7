#!/bin/bash
# Messages without a pause, each of them checked, across snapshots and deaths: by lanes, by the
# fabric and through the companions. A killed job resumes by the next way, as after a new placement
# of its ranks on hosts. KILLS=N makes it longer.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../storm.bash
. "$(dirname "$0")/../storm.bash"

kills=${KILLS:-1}

begin_storm() {
    begin_transparent -n 3 --spares "$kills" --interval off -- "${storm[@]}"
}

# With lanes, rank 0's program has mapped its own port, and two parts of each other one.
uses_way() {
    local program maps
    program=$(program_of 0) && maps=$(inspect cat "/proc/$program/maps") || return
    if [ "$(grep -c 'memfd:cairn-disposable' <<<"$maps")" -ge 5 ]; then
        [ "$1" = lanes ]
    elif [[ $maps == *libfabric* ]]; then
        [ "$1" = fabric ]
    else
        [ "$1" = companions ]
    fi
}

# survive WAY
survive() {
    by_way "$1" begin_storm
    for ((i = 1; i <= kills; i++)); do
        await_rounds
        take_snapshot
        kill_program $((RANDOM % 3))
        await_recoveries "$i"
    done
    await_rounds
    take_snapshot # The rounds may be from before the kill, but this shows that the programs are back.
    await "messages by way of the $1" uses_way "$1"
    expect_no_text "$err" "$fallback" "$1"
    kill_job
    cp "$out" "$room/shown"
}

survive lanes
! has_fabric || survive fabric
survive companions
# Ranks 0 and 1 share a host, and rank 2 has its own.
as_user+=(PLACEMENT=aab "LD_PRELOAD=$(reachable "$build/tests/preload_placement.so")")
begin_storm
await_rounds
end_storm "the storm"
expect_text "$err" "restarted from snapshot" "the last launch"
expect_none_left "the storm"
report
