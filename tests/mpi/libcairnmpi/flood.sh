#!/usr/bin/env bash
# timeout: 240
# Flow control (layer_flood.c), through shared memory and as between hosts: memory is bounded, and
# programs that rely on buffering end. With libcairnmpi, deferred messages survive snapshots and
# recoveries.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

# flood CASE OPTION...
flood() {
    what="$back: $*, shared memory $CAIRN_SHARED_MEMORY"
    echo "- $what"
    run_on_back 3 "${@:2}" -- "$tools/layer_flood" "$1" sent
    if [ "$1" = refused ] && [ "$code" -eq 77 ]; then
        left_out "refused system calls: seccomp is not allowed here"
        return
    fi
    expect_code 0 "$what"
    expect_text "$out" "^$1: ok$" "$what"
    expect_no_text "$err" 'not saved|run: deadlock' "$what"
}

for back in "${backs[@]}"; do
    for shared in 0 1; do
        export CAIRN_SHARED_MEMORY=$shared
        flood bounded --interval off --restarts 0 --watch deadlock
        flood buffering --interval off --restarts 0 --watch deadlock
        [ "$back" != transparent ] || flood oversize --interval off --restarts 0
    done
    [ "$back" = transparent ] || filtered=(--no-undo-files) # a journal admits no filter for all threads
    flood refused --interval off --restarts 0 "${filtered[@]}"
done

# The other cases have safe points.
back=libcairnmpi
for shared in 0 1; do
    export CAIRN_SHARED_MEMORY=$shared
    CAIRN_KILL_WAITS=1 flood loop --interval 0.05 --spares 1 --kill "$shared@50%"
    expect_text "$err" 'recovered in place' "$what"
done
CAIRN_KILL_WAITS=1 flood loop --interval 0.05 --kill 2@50%
expect_text "$err" 'from snapshot' "$what"
expect_deaths 1 "$what"
report
