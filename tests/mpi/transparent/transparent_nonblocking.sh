#!/bin/bash
# No nonblocking call waits for another rank: on each way of a transparent program, with both fronts,
# with libcairnmpi, and across a kill. plain_nonblocking.c describes the cases.
#
#   transparent_nonblocking.sh [SECTION...]      default: all
# wide
# timeout: 300
# covers: src/mpi/front/coll src/mpi/front/p2p src/mpi/back src/transparent/remote
# covers: tests/mpi/transparent/plain_nonblocking.c
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/mpi/mpis/common.sh
. "$(dirname "$0")/../mpis/common.sh"

program=$(reachable "$build/tests/plain_nonblocking")
cases=(long congested others)

# expect_cases WHAT CASE...
expect_cases() {
    expect_code 0 "$1, in $(cat "$work/waiting")"
    [ "$(grep -v '^paused$' "$out")" = "$(printf '%s: ok\n' "${@:2}")" ] || fail "$1: the output is $(cat "$out")"
}

# over WAY PROGRAM
over() {
    fresh
    by_way "$1" run_transparent -n 4 --interval off --restarts 0 -- "$2" "${cases[@]}"
    expect_cases "${2##*/}, $1" "${cases[@]}"
}

section_lanes() {
    over lanes "$program"
}

section_fabric() {
    over fabric "$program"
}

section_companions() {
    over companions "$program"
}

section_mpich() {
    mpi_compile mpich "$room/of_mpich" -O1 -D_GNU_SOURCE -w "$top/tests/mpi/transparent/plain_nonblocking.c"
    over lanes "$room/of_mpich"
}

section_libcairnmpi() {
    local shared
    for shared in 1 0; do
        fresh
        CAIRN_SHARED_MEMORY=$shared run env -C "$work" "$build/bin/cairn" run --mpi=yes -n 4 --dir "$dir" \
            --interval off --restarts 0 -- "$program" "${cases[@]}"
        expect_cases "libcairnmpi, shared memory $shared" "${cases[@]}"
    done
}

# Two ranks have calls that wait for their sends when the snapshot is taken.
section_kill() {
    local way
    for way in lanes fabric; do
        fresh
        by_way "$way" begin_transparent -n 4 --interval off -- "$program" paused
        await_text "$out" '^paused$'
        take_snapshot
        kill_program 1
        await_recoveries 1
        : >"$work/go"
        finish
        expect_cases "a kill, $way" paused
        expect_text "$err" 'from snapshot' "a kill, $way"
    done
}

[ $# -gt 0 ] || set -- lanes fabric companions mpich libcairnmpi kill
for section; do
    echo "- $section"
    "section_$section"
done
report
