# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Collective calls between hosts, and collective MPI-IO.

# coll_round VARIANT: runs mpi_coll under ${start[@]}, over libcairnmpi (cairn) or not (plain).
coll_round() {
    local preload=()
    [ "$1" = plain ] || preload=(-x "LD_PRELOAD=$build/src/libcairnmpi.so")
    sampled "${start[@]}" --mca mpi_yield_when_idle 1 "${preload[@]}" "$build/bin/mpi_coll" "${arguments[@]}"
}

fabric_coll() {
    local start arguments=() what
    section 'Collective calls' "16 ranks on 4 hosts (network namespaces, TCP), which share the cores. The baseline is
        the same program on Open MPI alone, with \`mpi_yield_when_idle\`. For allgather and alltoall the size is that
        of one piece. The write is of 4 ranks on one host, each with 16,384 pieces of 64 B."
    if [ "$(id -u)" -eq 0 ]; then
        start=("$here/hosts" --count 4 --slots 4 "$work/hostfile" mpirun --hostfile "$work/hostfile" -n 16
            --bind-to none --mca pml ob1 --mca btl 'self,vader,tcp')
        measure coll_round cairn plain
        for what in {allreduce,broadcast}' of '{'8 B','1 MiB'} {allgather,alltoall}' of '{'8 B','64 KiB'}; do
            row "$what" s '<=1.15' "cairn:$what" "plain:$what"
        done
    else
        not_measured '16 ranks on 4 hosts' 'network namespaces need root'
    fi
    start=("${launch[@]}" -n 4) arguments=("$dir/file")
    measure coll_round cairn plain
    row 'interleaved collective write' s '<=1.5' cairn:write plain:write
}
