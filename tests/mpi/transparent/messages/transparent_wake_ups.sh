#!/usr/bin/env bash
# timeout: 120
# A rank whose program makes no call of MPI is woken about ten times a second, also with a window.
# Between hosts a window is polled. Such a rank still serves its window, also after a restore, and
# takes part in a snapshot.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
declare -A pids
idle=$build/bin/mpi_idle

# begin_resting NAME OPTION... -- PROGRAM...: the runs rest side by side, since each takes 4 s to
# reach its longest pauses.
begin_resting() {
    "$cairn" run --named-state --dir "$room/$1" -n 2 \
        --interval off "${long_grace[@]}" "${@:2}" >"$room/$1.log" 2>&1 </dev/null &
    pids[$1]=$!
    started+=("$!")
}

select_run() {
    pid=${pids[$1]} dir=$room/$1 out=$room/$1.log err=$room/$1.log show=$room/$1.log
}

# is_quiet NAME LIMIT: a slow machine can only lower the rate.
is_quiet() {
    "$top/tests/wake_ups" "$room/$1" 2 >"$room/$1.counts" &&
        awk -v limit="$2" '$2 == "rank" { ranks++; if ($1 > limit) is_above = 1 } END { exit is_above || ranks != 2 }' \
            "$room/$1.counts"
}

# await_quiet NAME LIMIT: for a subshell, so that all runs are counted at once.
await_quiet() {
    local end=$((SECONDS + 10 * slowness))
    until is_quiet "$@"; do
        ((SECONDS < end)) || return 1
    done
}

# wake RANK
wake() {
    kill -HUP "$(program_of "$1" || rank_pid "$dir" "$1")"
}

# end_run NAME: rank 1 sleeps on until rank 0 has read its window.
end_run() {
    select_run "$1"
    wake 0
    [[ $1 != *window ]] || await_text "$out" '^SAMPLE.read'
    wake 1
    finish
    expect_code 0 "$1"
}

# Without shared memory, the ranks of one host are like those of different ones.
library=(env "LD_PRELOAD=$build/src/libcairnmpi.so" "$idle" rest)
begin_resting lanes-window --transparent -- "$idle" rest window
begin_resting library-window -- "${library[@]}" window
by_way fabric begin_resting fabric --transparent -- "$idle" rest
by_way fabric begin_resting fabric-window --transparent -- "$idle" rest window
CAIRN_SHARED_MEMORY=0 begin_resting library-mpi -- "${library[@]}"

# Threads that wake every few seconds may all do so within one count.
declare -A limits=([lanes-window]=14 [library-window]=10 [fabric]=14 [library-mpi]=10 [fabric-window]=70) counters
has_fabric || limits[fabric-window]=120
for name in "${!pids[@]}"; do
    select_run "$name"
    await_text "$out" '^rank [01] rests' 2
    await_quiet "$name" "${limits[$name]}" &
    counters[$name]=$!
done
for name in "${!pids[@]}"; do
    wait "${counters[$name]}" || show=$room/$name.counts fail "$name: more than ${limits[$name]} wake-ups a second"
    echo "- $name: $(awk '$2 == "rank" { printf "%s%s", gap, $1; gap = " and " }' "$room/$name.counts") a second"
done

for name in lanes-window fabric; do
    select_run "$name"
    take_snapshot
    life=$(next_life)
    must_kill "$(program_of 1)"
    await "the restored ranks" has_computed "$life"
done
for name in "${!pids[@]}"; do
    end_run "$name"
done
report
