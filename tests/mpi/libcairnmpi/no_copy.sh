#!/usr/bin/env bash
# --no-copy: the peak of a rank's memory grows by no copy of its state, and the snapshots are right.
#
#   no_copy.sh [SECTION...]      default: all
# shellcheck source=tests/mpi/libcairnmpi/shapes.bash
. "$(dirname "$0")/shapes.bash"

memory() {
    fresh 0 large 1
    prints 1 '^copies 1$'
    fresh 0 large 1 --no-copy
    prints 1 '^copies 0$'
}

# The survivor has no kept copy, so it too rolls back from a file.
rollback() {
    fresh 0 'large tracked slab list blocks flight kill' 2 --no-copy --spares 1 --files host --incremental
    says 'recovered in place'
    never_says 'restarted from'
    prints 2 '^rank .: snapshot'
    prints 2 '^copies 0$'
}

refusals() {
    fresh 2 '' 2 --no-copy --spares 1 --copies partner
    says 'no-copy does not work with --copies partner'
}

[ $# -gt 0 ] || set -- memory rollback refusals
run_sections "$@"
