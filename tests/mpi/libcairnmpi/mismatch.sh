#!/usr/bin/env bash
# Collective calls that differ between ranks are reported: those that exchange data always, and all
# under --watch mpi. Correct programs are not.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

# launch STATUS CASE RANKS OPTION...
launch() {
    what="$back: $2 ${*:4}"
    run_on_back "${@:3}" -- "$tools/plain_mismatch" "$2"
    expect_code "$1" "$what"
    expect_one_launch "$what"
}

says() {
    expect_text "$err" "$1" "$what"
}

# finds CASE KIND TEXT CALL CALL: what --watch mpi reports.
finds() {
    launch 87 "$1" 5 --watch mpi
    says "^cairn: (run: )?mistake \\($2\\): $3\$"
    says "^cairn: (run: )?  $4 at "
    says "^cairn: (run: )?  $5 at "
}

for back in "${backs[@]}"; do
    echo "- $back: without --watch; either rank may notice it first"
    launch 87 call 2
    says 'mistake \(collective-call\): MPI_All(reduce meets MPI_Allgather|gather meets MPI_Allreduce) on MPI_COMM_WORLD'
    launch 87 order 2
    says 'mistake \(collective-call\)'
    launch 87 operation 2
    says 'MPI_Allreduce on MPI_COMM_WORLD has the operations MPI_(SUM and MPI_MAX|MAX and MPI_SUM)'
    # With thousands of calls open, a check of the invariants after each message costs seconds. The
    # same case has these checks below, under --watch mpi.
    CAIRN_CHECK=0 launch 0 correct 5

    echo "- $back: under --watch mpi"
    finds call collective-call 'MPI_Allreduce meets MPI_Allgather on MPI_COMM_WORLD' \
        'rank 0: MPI_Allreduce' 'ranks 1, 3-4: MPI_Allgather'
    finds order collective-call 'MPI_Iallgather meets MPI_Iallreduce on MPI_COMM_WORLD' \
        'rank 0: MPI_Iallgather' 'rank 1: MPI_Iallreduce'
    finds creation collective-call 'MPI_Comm_dup meets MPI_Comm_split on MPI_COMM_WORLD' \
        'rank 0: MPI_Comm_dup' 'rank 4: MPI_Comm_split'
    finds root collective-root 'MPI_Bcast on MPI_COMM_WORLD has the roots 0 and 1' \
        'rank 0: MPI_Bcast' 'rank 2: MPI_Bcast'
    finds no_root collective-root 'MPI_Bcast on an intercommunicator of 5 ranks has the roots 1 and MPI_PROC_NULL' \
        'rank 2: MPI_Bcast' 'rank 1: MPI_Bcast'
    finds operation collective-operation 'MPI_Allreduce on MPI_COMM_WORLD has the operations MPI_SUM and MPI_MAX' \
        'rank 0: MPI_Allreduce' 'rank 1: MPI_Allreduce'
    finds size collective-size 'MPI_Gatherv on MPI_COMM_WORLD sends 1 MPI_INT to a rank that expects 3 MPI_INT' \
        'rank 3: MPI_Gatherv' 'rank 1: MPI_Gatherv'
    finds neighbours collective-size 'MPI_Neighbor_alltoallv on .* sends 1 MPI_INT to a rank that expects 4 MPI_INT' \
        'rank 3: MPI_Neighbor_alltoallv' 'rank 2: MPI_Neighbor_alltoallv'
    finds type collective-type 'MPI_Alltoall on coupler sends 1 MPI_FLOAT to a rank that expects 1 MPI_INT' \
        'rank 3: MPI_Alltoall' 'ranks 0-1: MPI_Alltoall'
    finds grid collective-arguments 'MPI_Cart_create on MPI_COMM_WORLD describes different topologies' \
        'rank 0: MPI_Cart_create' 'rank 2: MPI_Cart_create'

    echo "- $back: a program that needs a collective call not to synchronise"
    launch 86 unsynchronised 2 --watch mpi
    says 'relies on a collective call returning before all ranks have entered it'

    echo "- $back: no false alarm"
    for case in correct threads; do
        launch 0 "$case" 5 --watch mpi
        expect_no_text "$err" 'mistake|warning' "$what"
    done
done

echo "- libcairnmpi without a supervisor"
run mpirun --oversubscribe "${raw[@]}" -n 2 -x "LD_PRELOAD=$build/src/libcairnmpi.so" "$tools/plain_mismatch" reduce
expect_code 87 "mpirun"
expect_text "$err" '^cairn: rank 1: mistake \(collective-root\): MPI_Reduce .* roots or operations' "mpirun"
report
