#!/usr/bin/env bash
# timeout: 60
# Receives that a rank does not wait for (layer_pending.c). MPI_Finalize carries out freed ones, and does
# not hang for those that get no message. Neither a stream of other messages, a collective call nor MPI-IO
# starves one, and the report of a deadlock does not call one missing.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

# pending CASE STATUS [OPTION...]
pending() {
    what="$back: $1, shared memory $CAIRN_SHARED_MEMORY"
    echo "- $what"
    run_on_back 3 "${@:3}" -- "$tools/layer_pending" "$1"
    expect_code "$2" "$what"
}

for back in "${backs[@]}"; do
    for shared in 0 1; do
        export CAIRN_SHARED_MEMORY=$shared
        for name in freed freed-any forgotten; do
            pending "$name" 0 --watch deadlock
            expect_text "$out" '^ok$' "$what"
        done
    done
    for name in stream neighbour file cancelled; do
        pending "$name" 0
        expect_text "$out" '^ok$' "$what"
    done
    pending others 86 --watch deadlock
    expect_text "$err" 'each of these ranks receives before it sends' "$what"
    expect_no_text "$err" 'MPI_Ssend|a receive is missing' "$what"
    pending finalize 86 --watch deadlock
    expect_text "$err" 'a send is missing.* rank 0 has reached MPI_Finalize' "$what"
done
report
