#!/usr/bin/env bash
# timeout: 200
# --watch deadlock sees every kind of wait of an MPI program, also with threads, and raises no false
# alarm while a rank or a thread computes (layer_waits.c).
in_memory=yes
. "$(dirname "$0")/../common.sh"

# deadlocks RANKS STUCK CASE ARGUMENT...
deadlocks() {
    echo "- $3"
    run "$cairn" run --quiet -n "$1" --dir "$room/$3" --watch deadlock -- "$tools/layer_waits" "${@:3}"
    expect_code 86 "$3"
    expect_text "$out" '^no deadlock so far$' "$3"
    expect_no_text "$out" 'has returned' "$3"
    [ "$(grep -c '"for_ever": true' "$room/$3/deadlock.json")" -eq "$2" ] ||
        show=$room/$3/deadlock.json fail "$3: other ranks are stuck than those that wait"
}

deadlocks 14 13 ring "$room/file"
if [ -r /proc/self/syscall ]; then
    deadlocks 2 2 threads
else
    left_out "deadlocks of threads: /proc does not show system calls here"
fi
report
