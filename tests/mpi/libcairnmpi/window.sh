#!/usr/bin/env bash
# timeout: 200
# One-sided calls over each back: progress without the target's help, completion, threads, costs and
# fatal errors. With libcairnmpi, windows are state that is changed in the background, with kills.
# layer.sh compares the results of all calls with Open MPI's.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

# succeeds CASE...
succeeds() {
    what="$back: $*"
    echo "- $what"
    run_on_back 2 --restarts 0 -- "$tools/layer_window" "$@"
    expect_code 0 "$what"
    printf '%s: ok\n' "$@" | cmp -s - "$out" || show=$out fail "$what: not all are ok"
}

# is_fatal CASE TEXT
is_fatal() {
    what="$back: $1 ends the run, once"
    echo "- $what"
    run_on_back 2 -- "$tools/layer_window" "$1"
    [ "$code" -ne 0 ] || fail "$what: status 0"
    [ "$(grep -c "^cairn: .* 1: $2" "$err")" -eq 1 ] || fail "$what: not one line with '$2'"
    expect_one_launch "$what"
}

for back in "${backs[@]}"; do
    succeeds polling nocheck requests pairs costs flood stopped contended unfreed
    succeeds threads polling
    CAIRN_SHARED_MEMORY=0 succeeds polling requests
    what="$back: windows of MPI_Win_allocate_shared"
    echo "- $what"
    run_on_back 3 --restarts 0 -- "$tools/plain_windows" 4 3
    expect_code 0 "$what"
    is_fatal outside_epoch 'MPI_Put: MPI_ERR_RMA_SYNC'
    is_fatal out_of_range 'MPI_Rget: MPI_ERR_RMA_RANGE'
    is_fatal no_name 'MPI_Win_set_name: MPI_ERR_ARG'
done

# cairn_run ARGUMENT...: in a new directory. The other cases have safe points.
cairn_run() {
    echo "- $what"
    rm -rf "$room/dir"
    run "$cairn" run --quiet --dir "$room/dir" "$@"
}

is_right() {
    expect_code 0 "$what"
    expect_text "$out" '^the right answer$' "$what"
}

what="a relaunch"
CAIRN_KILL_WAITS=1 cairn_run -n 3 --interval 0.02 --kill 1@50% -- "$tools/layer_window_steps" 100 500
is_right
expect_text "$err" 'from snapshot' "$what"

what="a relaunch, with direct access to the windows"
CAIRN_KILL_WAITS=1 cairn_run -n 3 --interval 0.02 --kill 1@50% -- "$tools/layer_window_steps" 100 500 direct
is_right
expect_text "$err" 'from snapshot' "$what"

what="a recovery in place"
CAIRN_KILL_WAITS=1 cairn_run -n 3 --spares 1 --interval 0.02 --kill 1@50% -- "$tools/layer_window_steps" 100 500
is_right
expect_text "$err" 'recovered in place' "$what"

what="polling for a put that a snapshot holds back"
cairn_run -n 2 --interval 0.02 -- "$tools/layer_window_steps" 6 10000 ahead
is_right
report
