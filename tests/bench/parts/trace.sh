# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What tracing costs, when on and when off, and the tools that read a trace.

# These two programs switch the trace on and off within one run.
alternating_round() {
    local command=("$build/bin/bench_trace")
    [ "$1" = message ] || command=("$build/bin/heat_turns" --size 1000 --steps 2470)
    sampled env CAIRN_TRACE=1 CAIRN_DIR="$dir" CAIRN_INTERVAL=off "${launch[@]}" -n 2 "${command[@]}"
}

# The instructions to send a message of 8 bytes and to receive it. Each dump of callgrind has 4 sends
# of one rank or 4 receives of the other; the medians of the two ranks are added.
instructions_round() {
    quietly "${launch[@]}" -n 2 valgrind --tool=callgrind --callgrind-out-file="$dir/%p" --toggle-collect=send_some \
        --toggle-collect=receive_some --dump-after=send_some --dump-after=receive_some "$build/bin/message_$1" count
    awk '/^totals: / && $2 > 0 { rank = FILENAME; sub(/[.][0-9]+$/, "", rank); print rank, $2 }' "$dir"/* |
        sort -k1,1 -k2,2n | awk '{ all[$1, ++count[$1]] = $2 }
            END { for (rank in count) sum += all[rank, int((count[rank] + 1) / 2)] / 4; print "SAMPLE\tcount\t" sum }'
}

hooks_round() {
    sampled "${launch[@]}" -n 2 "$build/bin/message_$1"
    quietly "${launch[@]}" -n 2 "$build/bin/heat_$1" --size 1000 --steps 1500
    heat_loop_time
}

tracing_off_rows() {
    if command -v valgrind >/dev/null; then
        rounds=1 measure instructions_round traceable untraced
        row 'instructions per message, tracing off' '' '<=1.03' traceable:count untraced:count
    else
        not_measured 'instructions per message, tracing off' 'no valgrind'
    fi
    measure hooks_round traceable untraced
    row 'round trip of 8 B, tracing off' s '<=1.03' 'traceable:8 B' 'untraced:8 B'
    row 'main loop of heat, tracing off' s '<=1.02' traceable:time untraced:time
}

traced_program_round() {
    local run=("$cairn" run --quiet --dir "$dir" --interval off -n 2 --named-state) prefix=()
    [ "$1" = plain ] || run+=(--trace) prefix=(env "LD_PRELOAD=$build/src/libcairnmpi.so")
    sampled "${run[@]}" -- "${prefix[@]}" "$build/bin/mpi_atoms" 600
    rm -r "$dir"
    sampled "${run[@]}" -- "${prefix[@]}" "$build/bin/mpi_solve" 200
}

# From the last event of a deadlocked job until `cairn run` reports it.
deadlock_round() {
    local reported last line
    reported=$("$cairn" run --quiet -n 3 --dir "$dir" --trace --watch deadlock -- "$build/jobs/philosophers" \
        --order left 2>&1 >/dev/null </dev/null | while IFS= read -r line; do
        [[ $line != *' deadlock: '* ]] || echo "$EPOCHREALTIME"
    done) || true # its status is 86
    last=$("$cairn" trace list --json "$dir" |
        sed -nE 's/.*"time":([0-9]+),"kind":"(local|send|receive|acquire|write)".*/\1/p' | sort -n | tail -n 1)
    sample time "$reported - $last / 1e9"
}

check_round() {
    cpu_timed "$cairn" trace check "$work/$1" | as_rate "${events[$1]}"
    sample bytes "$(du --block-size=1 --summarize "$work/$1" | cut -f1) / ${events[$1]}"
}

diagram_round() {
    sampled node "$here/page.mjs" "$work/$1.html"
}

diagram_rows() {
    local name
    command -v chromium >/dev/null && command -v node >/dev/null ||
        { not_measured 'the diagram' 'no chromium or node' && return; }
    for name in few many; do
        quietly "$cairn" trace draw --output "$work/$name.html" "$work/$name"
    done
    measure diagram_round few many
    row 'drawing the diagram in Chromium, 100,000 events' s '<=1' few:drawn
    row 'drawing the diagram, 10 million events' s '<=5' many:drawn
    row 'frame rate while panning, 100,000 events' /s '>=30' few:frames
    row 'frame rate while panning, 10 million events' /s '>=30' many:frames
}

bench_trace() {
    local -A events=([few]=100000 [many]=10000000 [vectors]=1000000)
    section 'Tracing' 'The baseline of "traced" is the same run untraced or, for MPI programs, Open MPI alone. The
        baseline of "tracing off" is Cairn built without tracing code. The large traces are synthetic, with 16
        ranks.'
    rounds=1 measure alternating_round message heat
    row 'round trip of 8 B, traced' s '<=1.10' message:traced message:untraced
    row 'a step of heat, traced' s '<=1.02' heat:traced heat:untraced
    measure traced_program_round traced plain
    row 'CoMD-like loop, traced' s '<=1.15' 'traced:CoMD-like loop' 'plain:CoMD-like loop'
    row 'HPCG-like loop, traced' s '<=1.15' 'traced:HPCG-like loop' 'plain:HPCG-like loop'
    tracing_off_rows
    measure deadlock_round
    row 'from the last event until a deadlock is reported' s '<=2' time
    quietly "$build/bin/bench_history" "$work/few" "${events[few]}" 16
    quietly "$build/bin/bench_history" "$work/many" "${events[many]}" 16
    quietly "$build/bin/bench_history" "$work/vectors" "${events[vectors]}" 16 vectors
    measure check_round many vectors
    row 'file size per event' B '<=24' many:bytes
    row '`cairn trace check`, events per CPU second' /s '>=5e6' many:cpu
    row 'the same with vector clocks' /s '>=1e6' vectors:cpu
    diagram_rows
}
