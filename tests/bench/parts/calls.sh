# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What snapshots and a restart ask of DIR's file system.

# calls_round RANKS
calls_round() {
    local phase calls syncs listed
    CAIRN_BUILD=$build "$top/tests/snapshot_calls" "$dir" "$1" >"$work/counts"
    while read -r phase calls syncs listed; do
        sample "$phase calls" "$calls / $1"
        sample "$phase syncs" "$syncs / $1"
        sample "$phase listed" "$listed / $1"
    done <"$work/counts"
}

# calls_rows RANKS PHASE WHAT [CALLS SYNCS]: the last two are goals.
calls_rows() {
    row "$1 ranks, $3: calls" '' "${4-none}" "$1:$2 calls"
    row "$1 ranks, $3: syncs" '' "${5-none}" "$1:$2 syncs"
}

bench_calls() {
    # shellcheck disable=SC2034 # measure uses rounds
    local rounds=1 sizes ranks goals # counts hardly vary
    read -ra sizes <<<"${BENCH_RANKS:-8 32 128}"
    section 'Calls on DIR for each rank' 'Ranks of one host sleep. Counted are the file functions that the supervisor
        and the companions call on DIR, with reads, writes and closes, divided by the ranks. Heartbeats and leases are
        left out. A later snapshot also removes an old one. For the rows with a file, each rank creates one, and writes
        a line to it between two snapshots. The restart follows a stop, with those files open. BENCH_RANKS chooses the
        sizes.'
    if [ ! -e "$build/libexec/cairn/cairn-companion" ]; then
        not_measured 'all rows' 'the build has no transparent runs'
        return
    fi
    measure calls_round "${sizes[@]}"
    for ranks in "${sizes[@]}"; do
        goals=()
        ((ranks < 128)) || goals=('<=5' '<=0.5')
        calls_rows "$ranks" first 'the first snapshot'
        calls_rows "$ranks" later 'a later snapshot' "${goals[@]}"
        calls_rows "$ranks" create 'a new file'
        calls_rows "$ranks" writing 'a later snapshot with a file'
        calls_rows "$ranks" restart 'a restart'
        row "$ranks ranks, a restart: entries listed" '' none "$ranks:restart listed"
    done
}
