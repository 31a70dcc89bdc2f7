#!/usr/bin/env bash
# State that changes its shape, or between versions of a program; MPI programs on other rank counts.
#
#   shapes.sh [SECTION...]      default: all
# shellcheck source=tests/mpi/libcairnmpi/shapes.bash
. "$(dirname "$0")/shapes.bash"

relaunch() {
    local newest
    fresh 85 'ask tracked resized list blocks stop' 2
    never_says 'cannot be loaded'
    again 1 'ask tracked resized list blocks overrun' 2
    says 'rank . cannot load snapshot [0-9]+: .*state list: the job cannot load'

    newest=$(committed "$dir")
    printf damage | dd of="$dir/snapshots/$newest/process-000001.h5" bs=1 seek=3000 conv=notrunc status=none
    again 0 'ask tracked resized list blocks' 2
    says "snapshot $((10#$newest)) not used"
    prints 2 'as asked'
}

# The survivor loads from its memory, and the replacement asks and loads from a file or a partner.
rollback() {
    local copies
    for copies in none partner; do
        fresh 0 'ask tracked slab list blocks kill' 2 --spares 1 --copies "$copies"
        says 'recovered in place'
        never_says 'restarted from|cannot be loaded|read from its file'
        prints 2 '^rank .: snapshot'
        prints 1 'as asked'
    done
}

versions() {
    fresh 85 'fixed stop' 2
    again 1 'fixed smaller real' 2
    says 'fixed: has another .* slab u64\[60\] at \[(0|60)\] of \[120\] there, and slab f64\[30\] at .* of \[60\] in'
    again 1 '' 2
    says 'state fixed: is in the snapshot, but this job does not protect it'
    again 0 'ignore extra optional' 2
    prints 2 'without extra'

    # A survivor's optional state has changed since the snapshot that lacks it.
    fresh 85 'fixed stop' 2
    again 0 'fixed extra optional early' 2 --spares 1 --interval 1000
    says 'cannot roll back in place.*state extra'
}

other_ranks() {
    fresh 85 'fixed slab stop' 3 --files host
    never_says 'cannot be loaded'
    again 0 'fixed slab primed' 2
    prints 2 'of 3 ranks'

    fresh 85 'fixed arrived stop' 3
    again 1 'fixed arrived' 2
    says 'has messages in flight: it restarts on 3 ranks, not on 2'
}

[ $# -gt 0 ] || set -- relaunch rollback versions other_ranks
run_sections "$@"
