# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The operations on DIR between snapshots. mpi.quiet counts all calls with strace, under which 256
# ranks do not start within minutes; inotify sees only opens, but costs nothing.

# quiet_round RANKS: 16 ranks a host. Only root can make more than one host.
quiet_round() {
    local pid status=0 hosts=() placement=() seconds=5
    if [ "$1" -gt 16 ] && [ "$(id -u)" -eq 0 ]; then
        hosts=("$here/hosts" --count $((($1 + 15) / 16)) --slots 16 "$work/hostfile")
        placement=(--hostfile "$work/hostfile")
    fi
    timeout 600 "${hosts[@]}" "$build/bin/cairn" run -n "$1" --dir "$dir" --interval off "${placement[@]}" -- \
        "$build/jobs/heat" --size "$1" --steps 1000000000 --work $(($1 * 4000)) \
        >"$work/out" 2>"$work/err" </dev/null &
    pid=$!
    while kill -0 "$pid" 2>/dev/null && [ "$("$top/tests/heartbeats" "$dir" | grep -c ' step [1-9]')" -lt "$1" ]; do
        sleep 1
    done
    sleep 20 # a young launch is followed closely
    timeout "$seconds" inotifywait --quiet --monitor --recursive --event open "$dir" >"$work/opens" || true
    "$build/bin/cairn" stop --timeout 0 "$dir" >/dev/null 2>&1 || true # the job's status tells
    wait "$pid" || status=$?
    [ "$status" -eq 85 ] || { echo "bench: heat on $1 ranks: $(tail -n 3 "$work/err")" >&2 && exit 1; }
    sample opens "$(grep -vc ISDIR "$work/opens") / $seconds"
}

scale_quiet() {
    # shellcheck disable=SC2034 # measure uses rounds
    local rounds=1 # counts hardly vary
    section 'Operations on DIR between snapshots' 'The job heat on 256 ranks and 16 hosts, and on 8 ranks.
        A step takes 4 ms for each rank, so each has news whenever it is its turn to write a heartbeat.
        Counted by inotify over five seconds are the opens of all ranks and of the supervisor, 20 s after the start.'
    measure quiet_round 256 8
    row 'opens a second, 256 ranks' '' '<=10' 256:opens
    row 'opens a second, 8 ranks' '' '<=10' 8:opens
}
