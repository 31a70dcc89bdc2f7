#!/usr/bin/env bash
# --watch mpi reports mistakes in point-to-point calls and requests, and nothing in correct programs, also
# across snapshots, restarts and recovery in place.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

# audit CASE STATUS OPTION...
audit() {
    what="$back: $1 ${*:3}"
    echo "- $what"
    run_on_back 3 "${@:3}" -- "$tools/layer_audit" "$1"
    expect_code "$2" "$what"
}

# expect_mistake KIND TEXT
expect_mistake() {
    expect_text "$err" "mistake \($1\): .*$2" "$what"
}

expect_findings() {
    [ "$(grep -cE '(mistake|warning) \(' "$err")" -eq "$1" ] || fail "$what: not $1 findings"
}

for back in "${backs[@]}"; do
    audit wrong 87 --watch mpi
    expect_mistake type-mismatch 'of 1 MPI_INT by rank 1 matches a message of 1 MPI_FLOAT from rank 0 with tag 1 on MPI_COMM'
    expect_mistake type-mismatch '1 \{MPI_FLOAT, 2 MPI_INT\} .* 1 \{MPI_INT, 2 MPI_FLOAT\} .* tag 2 '
    for tag in 3 5 6 7 9; do
        expect_mistake type-mismatch " tag $tag "
    done
    expect_mistake message-too-long '2 MPI_INT .* 3 MPI_INT .* tag 4 '
    expect_mistake message-race '1 MPI_FLOAT from rank 2 with tag 8 '
    expect_mistake message-not-received 'rank 1 never receives a message of 2 MPI_INT from rank 0 with tag 10 '
    expect_mistake message-not-received 'rank 2 .* tag 12 '
    expect_mistake request-not-completed 'a send to rank 2 with tag 11 '
    expect_mistake request-not-completed 'a receive from rank 2 with tag 13 '
    expect_mistake request-not-completed 'a collective call on MPI_COMM_WORLD'
    for call in 'rank 0: MPI_Bsend' 'rank 2: MPI_Mrecv' 'rank 1: MPI_Irecv' 'ranks 0-2: MPI_Ibarrier'; do
        expect_text "$err" "$call at " "$what"
    done
    expect_findings 14

    audit right 0 --watch mpi
    expect_findings 0

    audit restart 87 --watch mpi
    expect_mistake request-active 'started again'

    audit ring 86 --watch mpi
    expect_text "$err" 'waits in MPI_Send for .* \(unbuffered\)' "$what"
    expect_text "$err" 'the program relies on buffering' "$what"

    audit crossing 0 --watch deadlock
    expect_text "$err" 'warning \(relies-on-buffering\)' "$what"
    expect_text "$err" 'MPI_Rsend' "$what"
    expect_findings 1
done

# The other cases have safe points.
back=libcairnmpi

# Rank 1 stays at its safe point until the snapshot is taken, so the send of rank 0 must stop waiting for it.
AUDIT_STOPS=1 audit steps 85 --watch mpi --interval off --no-copy
what="the restart"
run "$cairn" run -n 3 --dir "$dir" --watch mpi -- "$tools/layer_audit" steps
expect_code 0 "$what"
expect_text "$err" 'restarted from snapshot' "$what"

CAIRN_KILL_WAITS=1 audit steps 0 --watch mpi --interval 0.05 --spares 1 --kill 0@50%
expect_text "$err" 'recovered in place' "$what"
report
