#!/usr/bin/env bash
# timeout: 200
# --watch deadlock sees every kind of wait of an MPI program, also with threads, and raises no false
# alarm while a rank or a thread computes (layer_waits.c).
in_memory=yes
. "$(dirname "$0")/../common.sh"

# deadlocks RANKS ARGUMENT...
deadlocks() {
    echo "- $2"
    run "$cairn" run --quiet -n "$1" --dir "$room/$2" --watch deadlock -- "$tools/layer_waits" "${@:2}"
    expect_code 86 "$2"
    expect_text "$out" '^no deadlock so far$' "$2"
    expect_no_text "$out" 'has returned' "$2"
    [ "$(grep -c '"for_ever": true' "$room/$2/deadlock.json")" -eq "$1" ] ||
        show=$room/$2/deadlock.json fail "$2: not all ranks are stuck"
}

deadlocks 13 ring "$room/file"
if [ -r /proc/self/syscall ]; then
    deadlocks 2 threads
else
    left_out "deadlocks of threads: /proc does not show system calls here"
fi
report
