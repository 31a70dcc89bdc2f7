# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What snapshots cost a job that does not fail.

snapshot_round() {
    sampled env CAIRN_DIR="$dir" CAIRN_INTERVAL=off "${launch[@]}" -n "$ranks" "$build/bin/bench_snapshot" "$mib" \
        "$pairs"
}

snapshot_rows() {
    local ranks=$1 mib=$2 pairs=$rounds
    rounds=1 measure snapshot_round # the program takes the turns itself
    row "$ranks x $mib MiB, write rate until committed" B/s '>=0.9' snapshot write
    row "$ranks x $mib MiB, time the job is paused" s '<=1.2' pause memcpy
    row "$ranks x $mib MiB, copying during that pause" s none copy memcpy
}

after_round() {
    sampled env CAIRN_DIR="$dir" CAIRN_INTERVAL=off "${launch[@]}" -n 2 "$build/bin/bench_after"
}

bench_snapshot() {
    section 'Taking a snapshot' 'Sizes are ranks x state per rank. The baseline of the write rate is write, fsync,
        rename and fsync of the directory. The baseline of the pause is a memcpy of the state into warm memory.'
    snapshot_rows 4 64
    snapshot_rows 2 1024
    measure after_round
    row 'compute time after a snapshot vs. before' s '<=1.05' after before
}

# The goals are for 128 MiB of state every 10 s. A quarter of it every 2.5 s writes as many bytes a
# second, pays the fixed costs four times as often, and allows seven rounds in a few minutes.
heat=("$build/jobs/heat" --size 2048)
heat_text='The job heat runs on 2 ranks for about 5.5 s, with 32 MiB of state and a snapshot every 2.5 s. The
    baseline is the same run without snapshots.'

heat_steps() {
    quietly "${launch[@]}" -n 2 "${heat[@]}" --steps 400
    awk '/^heat: .* steps in / { printf "%d", 5.5 * $2 / $5 }' "$work/err"
}

heat_round() {
    local options=()
    case $1 in
    none) options=(--interval off) ;;
    disk) options=(--interval 2.5) ;;
    partner) options=(--interval 2.5 --spares 1 --copies partner) ;;
    memory) options=(--interval 'shared=off,memory=2.5' --spares 1 --copies partner) ;;
    esac
    timed "$cairn" run --quiet --dir "$dir" -n 2 "${options[@]}" -- "${heat[@]}" --steps "$steps"
}

bench_heat() {
    local steps
    section 'Overhead of snapshots' "$heat_text"
    steps=$(heat_steps)
    measure heat_round disk none
    row 'run time, snapshots in DIR' s '<=1.03' disk:time none:time
}

bench_partner() {
    local steps
    section 'Overhead of a spare with partner copies' "$heat_text"
    steps=$(heat_steps)
    measure heat_round partner none memory
    row 'run time, snapshots in DIR and in memory' s '<=1.03' partner:time none:time
    row 'run time, snapshots in memory only' s '<=1.03' memory:time none:time
}

bank_round() {
    timed "$cairn" run --quiet --dir "$dir" -n 2 --interval "$1" -- "$build/jobs/bank" --transfers 2000000
}

bench_events() {
    section 'Snapshots of an event-driven job' 'The job bank runs on 2 ranks. The baseline is the same run without
        snapshots.'
    measure bank_round 0 off
    row 'run time of 4 million transfers, continuous snapshots' s none 0:time off:time
}
