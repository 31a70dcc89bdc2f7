#!/usr/bin/env bash
# What counts against --restarts, and the snapshot before one from which the job crashes.
# shellcheck source=tests/mpi/snapshots/phases.bash
. "$(dirname "$0")/../snapshots/phases.bash"
journal=(--no-undo-files)

next "failures with progress between them do not add up"
PHASES_FAULT='each 3' phases_in "$room/each" --restarts 1 -- 4
expect_answer 1111 3
expect_count "$err" 'was killed .*; restart 1 of 1$' 3

next "kills at one place do, and are not the snapshot's fault"
PHASES_FAULT='kill 3' phases_in "$room/kill" --restarts 2 -- 4
expect_code 69 "$what"
expect_count "$err" 'restarted from snapshot 2 ' 2

next "a snapshot with bad state"
PHASES_FAULT='poison 3' phases_in "$room/poison" -- 4
expect_answer 1111 2
expect_count "$err" 'crashed twice \(signal 11, .*\) from snapshot 3: setting it aside, and trying snapshot 2$' 1
expect_text "$room/poison/log/events.jsonl" '"event":"fell_back"' "$what"
expect_snapshots "$room/poison" '5 4 3a'

next "the same with recovery in place"
PHASES_FAULT='poison 3' phases_in "$room/spares" -n 3 --spares 3 -- 4
expect_answer 1111 2
expect_count "$err" 'again after a recovery in place; restart 1 of' 1

next "a crash that is not the snapshot's fault costs no snapshot"
PHASES_FAULT='crash 4' phases_in "$room/crash" --keep 5 --restarts 4 -- 4
expect_code 69 "$what"
expect_count "$err" 'restarted from snapshot 2 ' 1
expect_count "$err" 'returning to snapshot 3$' 1
expect_count "$err" 'restarted from snapshot 3 ' 3
expect_snapshots "$room/crash" '3 2 1'
report
