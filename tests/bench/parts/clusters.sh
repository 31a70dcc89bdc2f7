# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The two parts about clusters: speed between hosts, and costs that must not grow with the job.

fabric_windows() {
    # shellcheck disable=SC2034 # measure_program uses it
    local ranks=2
    section 'One-sided calls on one host' 'Two ranks and a window from MPI_Win_allocate. The baseline is the same
        program on Open MPI alone. Each call is followed by a flush.'
    measure_program "$build/bin/mpi_get"
    row 'MPI_Get of 8 B' s '<=2' 'cairn:get 8 B' 'plain:get 8 B'
    row 'MPI_Get of 64 KiB' s '<=2' 'cairn:get 64 KiB' 'plain:get 64 KiB'
    row 'MPI_Put of 8 B' s none 'cairn:put 8 B' 'plain:put 8 B'
    row 'MPI_Fetch_and_op' s none cairn:add plain:add
}

bench_fabric() {
    fabric_link
    fabric_coll
    fabric_windows
}

bench_scale() {
    scale_link
    scale_snapshot
    scale_quiet
    scale_store
}
