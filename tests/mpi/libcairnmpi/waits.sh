#!/usr/bin/env bash
# timeout: 200
# --watch deadlock sees every kind of wait of an MPI program, also with threads, and raises no false
# alarm while a rank or a thread computes (layer_waits.c).
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

# deadlocks RANKS STUCK CASE ARGUMENT...
deadlocks() {
    local what="$back: $3"
    echo "- $what"
    if [ "$back" = transparent ]; then
        # A false alarm would take longer here, and snapshots must not cause one either.
        COMPUTE_LONGER=1 run_on_back "$1" --watch deadlock --interval 3 -- "$tools/layer_waits" "${@:3}"
    else
        run_on_back "$1" --watch deadlock -- "$tools/layer_waits" "${@:3}"
    fi
    expect_code 86 "$what"
    expect_text "$out" '^no deadlock so far$' "$what"
    expect_no_text "$out" 'has returned' "$what"
    [ "$(grep -c '"for_ever": true' "$dir/deadlock.json")" -eq "$2" ] ||
        show=$dir/deadlock.json fail "$what: other ranks are stuck than those that wait"
}

for back in "${backs[@]}"; do
    deadlocks 14 13 ring file
    if [ -r /proc/self/syscall ]; then
        deadlocks 2 2 threads
    else
        left_out "deadlocks of threads: /proc does not show system calls here"
    fi
done
report
