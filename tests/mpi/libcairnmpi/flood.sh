#!/usr/bin/env bash
# timeout: 240
# Flow control of libcairnmpi (layer_flood.c), through shared memory and through MPI: memory is bounded,
# programs that rely on buffering end, and deferred messages survive snapshots and recoveries.
in_memory=yes
. "$(dirname "$0")/../common.sh"
limit=30

# flood CASE OPTION...
flood() {
    what="$*, shared memory $CAIRN_SHARED_MEMORY"
    echo "- $what"
    rm -rf "$room/dir" "$room/sent"
    run "$cairn" run -n 3 --dir "$room/dir" "${@:2}" -- "$tools/layer_flood" "$1" "$room/sent"
    if [ "$1" = refused ] && [ "$code" -eq 77 ]; then
        left_out "refused system calls: seccomp is not allowed here"
        return
    fi
    expect_code 0 "$what"
    expect_text "$out" "^$1: ok$" "$what"
    expect_no_text "$err" 'not saved|run: deadlock' "$what"
}

for shared in 1 0; do
    export CAIRN_SHARED_MEMORY=$shared
    flood bounded --interval off --restarts 0 --watch deadlock
    flood buffering --interval off --restarts 0 --watch deadlock
    CAIRN_KILL_WAITS=1 flood loop --interval 0.05 --spares 1 --kill "$shared@50%"
    expect_text "$err" 'recovered in place' "$what"
done
export CAIRN_SHARED_MEMORY=1
CAIRN_KILL_WAITS=1 flood loop --interval 0.05 --kill 2@50%
expect_text "$err" 'from snapshot' "$what"
expect_deaths 1 "$what"
flood refused --interval off --restarts 0
report
