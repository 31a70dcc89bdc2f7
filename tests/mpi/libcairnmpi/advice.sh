#!/usr/bin/env bash
# timeout: 120
# The advice after a deadlock fits its cause, and reports name only functions of MPI.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

# advice WATCH MISTAKE PATTERN [STATUS]
advice() {
    local what="$back: $2 with --watch $1"
    echo "- $what"
    run_on_back 3 --watch "$1" -- "$tools/layer_beginner" "$2"
    expect_code "${4:-86}" "$what"
    expect_text "$err" "$3" "$what"
    expect_no_text "$err" 'audit_|waits in [^M]' "$what"
    [ "$2" = send-first ] || expect_no_text "$err" 'relies on buffering' "$what"
}

for back in "${backs[@]}"; do
    advice mpi tag 'a wrong tag: rank 1 receives with tag 1, and rank 0 sends with tag 2'
    advice deadlock tag 'a wrong tag: .* the same tag$'
    advice mpi communicator 'a wrong communicator: rank 1 receives on another one than rank 0 sends on'
    advice mpi source 'a wrong source: rank 1 receives from rank 2, and its message comes from rank 0'
    advice mpi destination 'a wrong destination: rank 0 sends to rank 2, and rank 1 waits'
    advice mpi no-send 'a send is missing.* rank 0 has reached MPI_Finalize'
    advice mpi no-receive 'a receive is missing .* rank 0 sends to rank 1, which is in MPI_Barrier'
    advice mpi send-first 'relies on buffering'
    advice mpi receive-first 'each of these ranks receives before it sends'
    advice deadlock broadcast 'a collective call, such as MPI_Bcast, that rank [12] has not made'
    advice deadlock barrier 'rank 0 is in MPI_Barrier, and rank [12] in MPI_Finalize'
    advice mpi barrier 'MPI_Barrier meets MPI_Finalize' 87
done
report
