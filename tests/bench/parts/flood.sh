# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Floods of short messages among more ranks than cores.

# flood_round VARIANT: transparent, library or plain.
flood_round() {
    local start=("${launch[@]}")
    case $1 in
    transparent) start=("$cairn" --quiet --dir "$dir" --interval off mpirun --oversubscribe --bind-to none) ;;
    library) start+=(-x "LD_PRELOAD=$build/src/libcairnmpi.so") ;;
    esac
    sampled "${start[@]}" -n 8 "$build/bin/mpi_flood"
}

bench_flood() {
    local name
    section 'Floods of short messages' 'Each of 8 ranks on one host sends thousands of messages of 8 B to one rank or to
        all. The time is that of the whole job for one message. The baseline is the same binary on Open MPI alone.'
    measure flood_round transparent plain library
    for name in 'to one rank, from any source' 'to one rank, from each in turn' 'to all, one by one' \
        'to all, in bursts' 'to all, before any receive' 'to all, with requests' 'to all, with probes'; do
        row "cairn mpirun: $name" s '<=1' "transparent:$name" "plain:$name"
        row "libcairnmpi: $name" s '<=1' "library:$name" "plain:$name"
    done
}
