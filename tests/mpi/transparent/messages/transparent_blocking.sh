#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/remote src/command/supervisor/monitor/waits.c src/command/diagnosis/inquiry.c
# --watch deadlock sees every kind of wait of an unmodified program, also with threads, and raises no
# false alarm while a rank or a thread computes (../libcairnmpi/layer_waits.c).
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
program=$(reachable "$tools/plain_blocking")
front=("${as_user[@]}" "$cairn" --dir "$dir" "${long_grace[@]}")
mpirun=(mpirun --oversubscribe -n)

# deadlocks RANKS STUCK CASE ARGUMENT...
deadlocks() {
    echo "- $3"
    fresh
    COMPUTE_LONGER=1 run "${front[@]}" --watch deadlock --interval 3 "${mpirun[@]}" "$1" "$program" "${@:3}"
    expect_code 86 "$3"
    expect_text "$out" '^no deadlock so far$' "$3"
    expect_no_text "$out" 'has returned' "$3"
    [ "$(grep -c '"for_ever": true' "$dir/deadlock.json")" -eq "$2" ] ||
        fail "$3: other ranks are stuck than those that wait"
}

deadlocks 14 13 ring file
if [ -r /proc/self/syscall ]; then
    deadlocks 2 2 threads
else
    left_out "deadlocks of threads: /proc does not show system calls here"
fi
report
