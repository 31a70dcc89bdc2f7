#!/usr/bin/env bash
# wide
# covers: src/rank/snapshot src/mpi/back
# The rarer cases of shapes.sh and no_copy.sh.
#
#   shapes_rare.sh [SECTION...]      default: all
# shellcheck source=tests/mpi/libcairnmpi/shapes.bash
. "$(dirname "$0")/shapes.bash"

# Only a new launch can ask for the stored shape.
rollback_impossible() {
    fresh 0 'ask tracked resized kill' 2 --spares 1
    says 'cannot roll back in place, so the job is relaunched: state resized'
    prints 2 'as asked'
}

warning_is_true() {
    fresh 85 'resized stop' 2
    says 'cannot be loaded by a restart: state resized has another type or shape'
    again 1 'resized extra' 2
    says 'state resized: has another kind, type or shape'
}

# No slab is protected yet when the program asks, and still the damaged snapshot is skipped.
more_ranks() {
    local newest
    fresh 85 'fixed slab stop' 3 --files host
    again 1 'fixed slab careless' 2
    says 'the tracked slabs, such as slab, cover only 0 of'
    again 1 'fixed slab extra' 4
    says 'state extra: the snapshot has no state of that name'
    newest=$(committed "$dir")
    truncate -s -1 "$dir/snapshots/$newest"/host-*.h5
    again 0 'ask fixed slab extra optional' 4
    says "snapshot $((10#$newest)) not used"
    prints 4 'of 3 ranks, as asked, without extra'
}

# Rank 0 has no blocks, so its part does not show that there are any.
refused_ranks() {
    fresh 85 'blocks stop' 3 --files host
    again 1 'blocks' 2
    says 'state block.* is per rank, so this snapshot restarts only on 3 ranks, not on 2'
    fresh 85 'flight stop' 2
    again 1 'flight' 3
    says 'has messages in flight'
}

no_copy_levels() {
    fresh 0 'large tracked kill' 2 --no-copy --local "$room/local" --interval local=0.02,shared=1000
    says 'from node-local storage'
    prints 2 '^copies 0$'
}

no_copy_events() {
    rm -rf "$dir"
    what='bank without a copy'
    CAIRN_KILL_WAITS=1 run "$cairn" run --quiet --dir "$dir" -n 3 --no-copy --interval 0.01 --kill 1@50% -- "$jobs/bank"
    expect_code 0 "$what"
    says 'restarted from snapshot'
}

no_copy_departure() {
    rm -rf "$dir"
    what='a rank has left cairn_serve'
    run "$cairn" run --quiet --dir "$dir" -n 2 --no-copy --interval off -- "$tools/program_state" in-turn
    expect_code 0 "$what"
    never_says 'restart|every rank must reach'
}

no_copy_stop() {
    rm -rf "$dir"
    what='a stop without a copy'
    begin "$cairn" run --quiet --dir "$dir" -n 3 --no-copy --interval off -- "$tools/program_state" long-step
    until_true 15 grep -q 'first step' "$out" || fail "$what: no first step"
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    expect_no_text "$out" 'another step' "$what"
}

# The second job learns only from its ranks that they wait.
no_copy_dependent() {
    fresh 0 behind 2 --no-copy
    says 'rank 0: 16 snapshots in a row abandoned, since this rank needs a message before its safe point'
    never_says 'restart'
    CAIRN_COPY_SIZE=0 fresh 0 'behind large' 2
    says 'rank 0: 16 snapshots in a row abandoned'
}

[ $# -gt 0 ] || set -- rollback_impossible warning_is_true more_ranks refused_ranks no_copy_levels no_copy_events \
    no_copy_departure no_copy_stop no_copy_dependent
run_sections "$@"
