# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Transparent checkpoints: what they cost a program that runs, a snapshot, and a recovery.

transparent=("$cairn" run --quiet --transparent --dir "$dir")

# running_row WHERE GOAL SAMPLE DETAIL COMMAND...
running_row() {
    # shellcheck disable=SC2034 # pair_round uses them
    local where=$1 samples=loop_times program=("${@:5}")
    measure pair_round transparent plain
    row "$3$4, 2 ranks on $1" s "$2" "transparent:$3" "plain:$3"
}

running_rows() {
    local lammps=(LAMMPS ', 32,000 atoms' lmp -log "$work/log.lammps" -in "$work/melt.in")
    write_melt 400
    running_row 'one host' '<=1.03' "${lammps[@]}"
    running_row 'one host' '<=1.03' 'CoMD-like loop' '' "$build/bin/mpi_atoms" 5000
    running_row 'one host' none 'round trip of 8 B' '' "$build/bin/mpi_calls" 'round trip of 8 B'
    running_row 'one host' none 'round trip of 4 MiB' '' "$build/bin/mpi_calls" 'round trip of 4 MiB'
    if [ "$(id -u)" -eq 0 ] && [ "$(nproc)" -ge 2 ]; then
        running_row 'two hosts' '<=1.10' "${lammps[@]}"
    else
        not_measured 'two hosts' 'needs root and 2 cores'
    fi
}

# start_transparent OPTION... -- PROGRAM...: sets $job.
start_transparent() {
    : >"$work/err"
    "${transparent[@]}" "$@" >"$work/out" 2>"$work/err" </dev/null &
    job=$!
}

stop_transparent() {
    kill -TERM "$job"
    wait "$job" || true
}

# await_job COMMAND...: until it succeeds. The benchmarks end if that takes a minute.
await_job() {
    local tick
    for ((tick = 0; tick < 1200; tick++)); do
        ! "$@" || return 0
        sleep 0.05
    done
    echo "bench: waited in vain for: $*" >&2
    tail -n 20 "$work/err" >&2
    exit 1
}

has_snapshot() {
    [ -e "$dir/snapshots/$(printf %06d "$1")/snapshot.h5" ]
}

# kib_of PID FIELD
kib_of() {
    awk -v field="$2:" '$1 == field { print $2 }' "/proc/$1/status"
}

companion_pid() {
    "$top/tests/heartbeats" "$dir" 0 | sed -n 's/.* pid \([0-9]*\) .*/\1/p'
}

# program_pid RANK: of mpi_memory.
program_pid() {
    awk -v rank="$1" '$1 == "pause" && $2 == rank { print $3; found = 1; exit } END { exit !found }' "$work/err"
}

# Only one rank runs, so that nothing but a snapshot takes its core away. The longest pauses count.
snapshot_cost_round() {
    local job idle touched
    if [ "$1" = plain ]; then
        sampled "${launch[@]}" -n 1 "$build/bin/mpi_memory" copy 256
        return
    fi
    start_transparent -n 1 --interval 2 --keep 3 -- "$build/bin/mpi_memory" run 256
    await_job program_pid 0 >/dev/null
    touched=$(kib_of "$(program_pid 0)" RssAnon)
    await_job has_snapshot 1
    awk '$1 == "pause" && $5 > longest { longest = $5 } END { print "SAMPLE\tfirst\t" longest }' "$work/err"
    idle=$(wc -l <"$work/err")
    await_job has_snapshot 3
    awk -v skip="$idle" 'NR > skip && $1 == "pause" && $5 > longest { longest = $5 }
        END { print "SAMPLE\tlater\t" longest }' "$work/err"
    sample peak "($(kib_of "$(companion_pid)" VmHWM) - $companion_kib) * 1024"
    sample touched "$touched * 1024"
    stop_transparent
}

# The memory of a companion that takes no snapshots.
idle_companion_kib() {
    local job
    rm -rf "$dir"
    start_transparent -n 1 --interval off -- "$build/bin/mpi_memory" run 1
    await_job program_pid 0 >/dev/null
    kib_of "$(companion_pid)" VmHWM
    stop_transparent
}

image_size_round() {
    local job program
    start_transparent -n 1 --interval 1 -- lmp -log "$work/log.lammps" -in "$work/melt.in"
    await_job has_snapshot 2
    program=$(pgrep --exact lmp --parent "$(pgrep --parent "$(companion_pid)" --delimiter ,)")
    sample resident "$(kib_of "$program" VmRSS) * 1024"
    sample touched "$(kib_of "$program" RssAnon) * 1024"
    sample stored "$(stat --format %s "$dir/snapshots/000002/process-000000.h5")"
    stop_transparent
}

# resumed_after TIME: prints when the killed rank 1 has next passed a barrier.
resumed_after() {
    awk -v killed="$1" '$1 == "pause" && $2 == 1 && $4 > killed + 0.01 { print $4; found = 1; exit }
        END { exit !found }' "$work/err"
}

# With a spare, the first snapshot is taken at the start, before the ranks have touched their memory
# or printed a line. So the rank is killed only after the second.
transparent_recovery_round() {
    local job killed victim options=()
    [ "$1" = relaunch ] || options=(--spares 1)
    start_transparent -n 4 --interval 2 "${options[@]}" -- "$build/bin/mpi_memory" run 64
    await_job has_snapshot 2
    sleep "$((RANDOM % 2)).$((RANDOM % 10))" # between two snapshots, or during one
    victim=$(await_job program_pid 1)
    killed=$EPOCHREALTIME
    kill -KILL "$victim"
    await_job resumed_after "$killed" >/dev/null
    sample time "$(resumed_after "$killed") - $killed"
    stop_transparent
}

bench_transparent() {
    local companion_kib
    section 'Transparent checkpoints' 'In the rows with 2 ranks no snapshot is taken, the baseline is the same binary
        under mpirun, and the figure is the time of the main loop. The two hosts are network namespaces with one core
        each, joined by TCP. The baseline of a pause is one memcpy of as much memory, and that of a recovery is a
        relaunch.'
    if [ ! -e "$build/libexec/cairn/cairn-companion" ] || ! command -v lmp >/dev/null; then
        not_measured all 'no lmp, or Cairn was built without them'
        return
    fi
    running_rows
    companion_kib=$(idle_companion_kib)
    measure snapshot_cost_round cairn plain
    row 'pause for the first snapshot of 256 MiB' s '<=1.5' cairn:first plain:copy
    row 'pause for a later snapshot of 256 MiB' s '<=1.5' cairn:later plain:copy
    row 'the same, against one process_vm_readv' s none cairn:later plain:kernel
    row 'extra memory for snapshots, against the touched pages' B '<=1.1' cairn:peak cairn:touched
    write_melt 100000
    measure image_size_round
    row 'image of LAMMPS on disk, against its resident memory' B '<=0.4' stored resident
    row 'the same, against its touched pages' B none stored touched
    measure transparent_recovery_round spare relaunch
    row 'from a kill until computing again in place, 4 ranks x 64 MiB' s none spare:time relaunch:time
    row 'from a kill until computing again in place, 4 ranks x 64 MiB, absolute' s '<=0.5' spare:time
}
