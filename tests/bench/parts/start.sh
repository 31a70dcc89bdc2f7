# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What `cairn COMMAND` takes for a command that does nothing.

# start_round cairn|memory|dmtcp|plain: runs the words of $empty.
start_round() {
    local command=("${empty[@]}") in_memory=/dev/shm/${work##*/} begun=$EPOCHREALTIME
    case $1 in
    cairn) command=("$cairn" --dir "$dir" "${command[@]}") ;;
    memory) command=("$cairn" --dir "$in_memory" "${command[@]}") ;;
    dmtcp) command=(dmtcp_launch --new-coordinator --coord-host 127.0.0.1 --coord-port 0 "${command[@]}") ;;
    esac
    cpu_timed "${command[@]}"
    sample time "$EPOCHREALTIME - $begun"
    rm -rf "$in_memory"
}

bench_start() {
    local empty=(true) variants=(cairn memory)
    section 'Starting and ending' 'Each row is a whole run of a command that does nothing. The baseline is the same
        command without Cairn.'
    if [ ! -e "$build/libexec/cairn/cairn-companion" ]; then
        not_measured all 'Cairn was built without --transparent'
        return
    fi
    ! command -v dmtcp_launch >/dev/null || variants+=(dmtcp)
    measure start_round "${variants[@]}"
    row 'cairn true' s '<=0.1' cairn:time
    row 'cairn true, processor time' s none cairn:cpu
    row 'cairn true, against the same with DIR in memory, where syncs are free' s none cairn:time memory:time
    [ "${variants[-1]}" != dmtcp ] || row 'cairn true, against DMTCP' s '<=1' cairn:time dmtcp:time
    empty=(mpirun -n 2 true)
    measure start_round cairn plain
    row 'cairn mpirun -n 2 true' s '<=3' cairn:time plain:time
    row 'cairn mpirun -n 2 true, processor time' s none cairn:cpu plain:cpu
    printf '#include <mpi.h>\nint main(void) { return MPI_Init(0, 0) || MPI_Finalize(); }\n' >"$work/empty.c"
    mpicc -O2 "$work/empty.c" -o "$work/empty"
    empty=(mpirun -n 2 "$work/empty")
    measure start_round cairn plain
    row 'the same with MPI_Init and MPI_Finalize' s '<=3' cairn:time plain:time
}
