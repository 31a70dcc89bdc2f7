#!/usr/bin/env bash
# timeout: 300
# Windows of MPI_Win_allocate_shared in a transparent run: their ranks stop together, and
# are never restored on different hosts. KILLS=N kills more.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"
cp "$tools/plain_windows" "$tools/preload_placement.so" "$room/"

# It repeats its rounds until the last kill, so it needs few of its own.
program windows 3 "$room/plain_windows" 4 3
without_undo
under_mpirun
survives "${KILLS:-2}"
readme_form= # a resumed `cairn mpirun` would keep its first PLACEMENT

# placed PLACEMENT OPTION...: two pairs of ranks, on the hosts that tests/mpi/preload/placement.c
# feigns.
placed() {
    what="placement $1"
    local as_user=("${as_user[@]}" "PLACEMENT=$1" "LD_PRELOAD=$room/preload_placement.so")
    begin_transparent -n 4 --interval off "${@:2}" -- "$room/plain_windows" 4 2
}

# Ranks 0 and 1 wait in the middle, and then the snapshot is taken.
stop_in_the_middle() {
    await_text "$out" '^round 2$'
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
}

separated='ranks 0 and 1 share a window of MPI_Win_allocate_shared, and must be on one host'

echo "- a placement that separates sharers is refused; one that joins two hosts is not"
fresh && touch "$work/wait.middle"
placed aabb --no-copy # the writer reads the windows
stop_in_the_middle
rm "$work/wait.middle"
placed abab && finish
expect_code 66 "$what"
expect_text "$err" "cannot be resumed .*: $separated" "$what"
placed bbbb && finish
expect_code 0 "$what"
expect_text "$err" 'restarted from snapshot' "$what"

echo "- an abandoned attempt lets the ranks resume; a spare on another host causes a relaunch"
fresh && touch "$work/wait.middle"
placed aabbc --spares 1
await_text "$out" '^round 2$'
take_snapshot
chmod a-w "$dir/snapshots"
kill -USR1 "$pid"
await_text "$err" 'snapshot.*Permission denied'
chmod u+w "$dir/snapshots"
kill_program 0
await_text "$err" 'restarted from snapshot'
expect_text "$err" "cannot recover in place: $separated" "$what"
rm "$work/wait.middle"
finish
expect_code 0 "$what"

echo "- ranks that are separated before they create their window"
fresh && touch "$work/wait.start"
placed aabb
await "the program" program_of 3
kill -TERM "$pid"
finish
expect_code 85 "$what"
rm "$work/wait.start"
placed abab && finish
expect_code 66 "$what"
expect_text "$err" 'ranks [02] and [13] call MPI_Win_allocate_shared, and must be on one host' "$what"
placed aabb && finish
expect_code 0 "$what"
expect_text "$err" 'restarted from snapshot' "$what"
report_kills
