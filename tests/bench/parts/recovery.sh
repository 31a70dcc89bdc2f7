# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The time from a SIGKILL until the job computes again, and what being ready for it costs.

# first_safe_point INCARNATION RANKS: waits for all ranks' lines in $work/first (bench_first.c), and
# prints the latest time. The times are in the file, so slow polling loses no precision.
first_safe_point() {
    local tick
    for ((tick = 0; tick < 600; tick++)); do
        awk -v wanted="$1" -v ranks="$2" '$4 == wanted { count++; if ($3 > latest) latest = $3 }
            END { if (count != ranks) exit 1; print latest }' "$work/first" && return
        sleep 0.1
    done
    echo "bench: incarnation $1 reached no safe point within 60 s" >&2
    exit 1
}

# recovery_time RANKS MIB PROGRAM OPTION...: the sample "time", from the kill of rank 1.
recovery_time() {
    local ranks=$1 mib=$2 program=$3 job victim killed resumed
    : >"$work/first"
    "$cairn" run --quiet --dir "$dir" --interval 0.5 -n "$ranks" "${@:4}" -- "$build/bin/$program" "$work/first" 20 \
        "$mib" >/dev/null 2>"$work/err" </dev/null &
    job=$!
    first_safe_point 0 "$ranks" >/dev/null
    until compgen -G "$dir/snapshots/*/snapshot.h5" >/dev/null; do
        kill -0 "$job"
        sleep 0.05
    done
    sleep "0.$((RANDOM % 5 + 1))" # between two snapshots, or during one
    victim=$(awk '$1 == 1 && $4 == 0 { print $2 }' "$work/first")
    killed=$EPOCHREALTIME
    kill -KILL "$victim"
    resumed=$(first_safe_point 1 "$ranks")
    kill -TERM "$job"
    wait "$job" || true
    sample time "$resumed - $killed"
}

restart_round() {
    local begun=$EPOCHREALTIME
    if [ "$1" = cairn ]; then
        recovery_time 2 1 bench_first
    else
        quietly "${launch[@]}" -n 2 "$build/bin/mpi_calls" start
        sample time "$(cat "$work/out") - $begun"
    fi
}

bench_restart() {
    section 'Relaunch' 'The baseline is the startup of an MPI program without Cairn, from calling mpirun until its
        first barrier returns.'
    measure restart_round cairn plain
    row 'from a kill until computing again, 2 ranks x 1 MiB' s '<=1.5' cairn:time plain:time
}

recover_round() {
    case $1 in
    relaunch) recovery_time 4 64 bench_first ;;
    spare) recovery_time 4 64 bench_first --spares 1 ;;
    partner | xor) recovery_time 4 64 bench_first --spares 1 --copies "$1" ;;
    mpi-relaunch) recovery_time 4 64 bench_mpi ;;
    mpi-spare) recovery_time 4 64 bench_mpi --spares 1 ;;
    esac
}

# The sample "time" is what heat reports for its steps.
heat_loop_time() {
    sed -nE 's/^heat: [0-9]+ steps in ([0-9.]+) s, .*/SAMPLE\ttime\t\1/p' "$work/err"
}

spares_round() {
    local run=("$cairn" run --quiet --dir "$dir" --interval off -n 2)
    [ "$1" = without ] || run+=(--spares 1)
    quietly "${run[@]}" -- "$build/jobs/heat" --size 1000 --steps 2000
    heat_loop_time
    rm -r "$dir"
    sampled "${run[@]}" -- "$build/bin/bench_channel" small
}

bench_recover() {
    section 'In-place recovery' 'Time from killing one of 4 ranks, with 64 MiB each, until all compute again. The
        baseline is a relaunch by cairn run. In the last two rows nothing fails, and the baseline is the same run
        without spares.'
    measure recover_round spare relaunch partner xor mpi-spare mpi-relaunch
    row 'replaced by a spare' s '<=0.2' spare:time relaunch:time
    row 'replaced by a spare, absolute' s '<=0.5' spare:time
    row "spare, state from a partner's memory" s none partner:time relaunch:time
    row 'spare, state from XOR parity' s none xor:time relaunch:time
    row 'spare, MPI program with libcairnmpi' s none mpi-spare:time mpi-relaunch:time
    row 'spare, MPI program with libcairnmpi, absolute' s '<=0.5' mpi-spare:time
    measure spares_round with without
    row 'main loop of heat with an idle spare, 2 ranks' s '<=1.01' with:time without:time
    row 'round trip of 8 B with an idle spare' s '<=1.03' 'with:8 B' 'without:8 B'
}
