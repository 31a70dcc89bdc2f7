# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Incremental snapshots.

# No snapshot is removed during a run, since freeing a long file keeps the disk busy.
incremental_round() {
    local options=(--incremental) changes=all
    [ "$1" != full ] || options=()
    [ "$1" != some ] || changes=some
    sampled "$build/bin/cairn" run --quiet --dir "$dir" -n 1 --interval off --keep 9 "${options[@]}" -- \
        "$build/bin/bench_incremental" "${incremental_mib:-1024}" 3 "$changes"
}

scale_store() {
    local rounds=$(((rounds + 2) / 3)) # the program takes three samples
    section 'Incremental snapshots' 'One rank with an array of 1 GiB. Bytes are those of all write calls, as a share
        of the array. The baseline of the time is the same job without --incremental.'
    rounds=1 measure incremental_round some
    row 'bytes written, 5 % changed in one piece' % '<=10' some:contiguous
    row 'bytes written, 5 % changed in scattered pieces of 1 MiB' % '<=10' some:scattered
    measure incremental_round incremental full
    row 'time until committed, all changed' s '<=1.05' incremental:time full:time
}
