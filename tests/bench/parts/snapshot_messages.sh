# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The messages that one snapshot of a stencil costs a rank.

# The job is stopped, so that its last snapshot has none of the program's final gathering in it.
stencil_round() {
    local pid status=0
    CAIRN_STATS=1 timeout 600 "$build/bin/cairn" run -n "$1" --dir "$dir" --interval 0.2 --keep 3 -- \
        "$build/jobs/heat" --size "$1" --steps 1000000000 --work 20000 >"$work/out" 2>"$work/err" </dev/null &
    pid=$!
    while kill -0 "$pid" 2>/dev/null && ! compgen -G "$dir/snapshots/*/snapshot.h5" >/dev/null; do
        sleep 0.1
    done
    "$build/bin/cairn" stop "$dir" >/dev/null 2>&1 || true # the job's status tells
    wait "$pid" || status=$?
    [ "$status" -eq 85 ] || { echo "bench: heat on $1 ranks has ended with $status" >&2 && exit 1; }
    awk '/^cairn: rank [0-9]+: snapshot [0-9]+: markers / {
            sent = $7 + $13; sum += sent; ranks++; if (sent > max) max = sent
        }
        END { printf "SAMPLE\tmean\t%g\nSAMPLE\tmax\t%d\n", sum / ranks, max }' "$work/err"
}

scale_snapshot() {
    # shellcheck disable=SC2034 # measure reads it; counts do not vary
    local rounds=1 count
    section 'Messages of one snapshot' 'The job heat, whose ranks have two neighbours. Counted are the markers and
        control messages that a rank sends. The bound is two for each neighbour, and 24 for the tree.'
    measure stencil_round 8 32
    for count in 8 32; do
        row "mean of $count ranks" '' '<=13' "$count:mean"
        row "busiest of $count ranks" '' '<=28' "$count:max"
    done
}
