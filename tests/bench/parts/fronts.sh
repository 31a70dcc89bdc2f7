# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# One program, built with MPICH and with Open MPI, under --transparent.

# Runs `mpi_calls $calls` over the front of mpich or of openmpi.
front_round() {
    local program=$build/bin/mpi_calls
    [ "$1" = openmpi ] || program=$work/mpi_calls
    sampled "${transparent[@]}" --interval off -n 2 -- "$program" "$calls"
}

bench_fronts() {
    local calls name
    section 'Programs of MPICH' 'A program that was built with MPICH runs under --transparent, on 2 ranks of one host.
        The baseline is the same source, built with Open MPI, also under --transparent.'
    if [ ! -e "$build/libexec/cairn/libcairn-front-mpich.so" ] || ! command -v mpicc.mpich >/dev/null; then
        not_measured all 'no mpicc.mpich, or Cairn has no front for it'
        return
    fi
    quietly mpicc.mpich -O2 "$here/mpi_calls.c" -lm -o "$work/mpi_calls"
    calls=pingpong
    measure front_round mpich openmpi
    for name in 'round trip of 8 B' 'round trip of 64 KiB' 'round trip of 4 MiB'; do
        row "$name" s '<=1.05' "mpich:$name" "openmpi:$name"
    done
    calls=collective
    measure front_round mpich openmpi
    for name in 'Allreduce 8 B' 'Allreduce 1 MiB' 'Alltoall 1 KiB'; do
        row "$name" s '<=1.05' "mpich:$name" "openmpi:$name"
    done
}
