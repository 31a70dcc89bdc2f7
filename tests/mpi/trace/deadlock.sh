#!/usr/bin/env bash
# timeout: 200
# cairn run --watch deadlock: ends a job whose processes wait for each other, and says how; one that
# is only slow goes on.
in_memory=yes
. "$(dirname "$0")/../common.sh"

watched() {
    rm -rf "$room/dir"
    run "$cairn" run --quiet --dir "$room/dir" --watch deadlock "$@"
}

echo "- locks: philosophers who take their left forks, traced"
watched -n 3 --trace -- "$jobs/philosophers" --order left
expect_code 86 "left forks"
fork='[0-9] waits for the lock `fork [0-9]` that [0-9] holds'
expect_text "$err" "^cairn: run: deadlock: $fork, $fork, $fork: the job's own failure, not restarted$" "left forks"
expect_text "$err" "Coffman's conditions hold: mutual exclusion, hold and wait, no preemption, circular wait" "left forks"
grep -q 'id="about"' "$room/dir/deadlock.html" || fail "there is no diagram"
if command -v node >/dev/null && command -v chromium >/dev/null; then
    run node "$top/tests/mpi/trace/cycle.mjs" chromium "$cairn" "$room/dir"
    expect_code 0 "the page of the deadlock in a browser"
else
    left_out "no browser, or no node: the page of the deadlock is not opened"
fi
waits=$(tr -d ' \n' <"$room/dir/deadlock.json")
[[ $waits == *'"process":2,"waits":"2waitsforthelock`fork0`that0holds","for_ever":true,"safe_point":false,"holds":["fork2"]'* ]] ||
    show=$room/dir/deadlock.json fail "the waits are not recorded"

echo "- the same on a busy machine, where a wait comes to no sleep between two words of the consensus"
LD_PRELOAD=$tools/preload_busy.so watched -n 3 -- "$jobs/philosophers" --order left
expect_code 86 "left forks on a busy machine"

echo "- the same, but nobody can wait in a circle"
watched -n 3 -- "$jobs/philosophers"
expect_code 0 "lowest forks"
expect_text "$out" '^3 philosophers have eaten 3 times each$' "lowest forks"

echo "- messages of an MPI program, and a process that is done too early"
watched -n 2 -- "$tools/layer_deadlock" cross
expect_code 86 "both receive"
expect_text "$err" 'deadlock: . waits for a message from ., . waits for a message from .:' "both receive"
grep -q '"channels"' "$room/dir/deadlock.json" || fail "the channels are not recorded"
run "$cairn" show "$room/dir/deadlock"
expect_code 0 "how an MPI program stood"
expect_text "$out" '^  waits for a message from 0$' "how an MPI program stood"
expect_text "$out" '^  state value: array i32 scalar, 4 B: 7$' "how an MPI program stood"
watched -n 2 -- "$tools/layer_deadlock" end
expect_code 86 "a message that nobody sends"
expect_text "$err" '1 is done and waits for 0' "a message that nobody sends"

echo "- a lost token: all are idle, at safe points, and the snapshot has how they stand"
watched -n 3 -- "$tools/program_deadlock" token
expect_code 86 "a lost token"
expect_text "$err" 'a token is lost' "a lost token"
expect_text "$err" 'snapshot [1-9][0-9]* has the deadlocked state' "a lost token"
[[ ! -e $room/dir/deadlock ]] || fail "the states are there twice"
run "$cairn" verify "$room/dir"
expect_code 0 "the last snapshot"

echo "- waits for the coordination service"
small_disk 3M && full='no state was saved for ranks 0 (.*[Ss]pace.*), 1 (.*[Ss]pace.*)'
run "$cairn" run --quiet --dir "$room/small/dir" --watch deadlock -n 2 -- "$tools/program_deadlock" semaphore large
expect_code 86 "a semaphore"
expect_text "$err" '1 waits for the semaphore `one` of which 0 has a permit' "a semaphore"
expect_text "$err" "${full:-have saved their state}" "a full disk"
watched -n 2 -- "$tools/program_deadlock" barrier
expect_code 86 "a barrier"
expect_text "$err" '0 waits in the barrier `all` for 1, 1 waits for a message from 0' "a barrier"
expect_text "$err" "in the middle of a step.*cairn show $room/dir/deadlock" "a barrier"
run "$cairn" show "$room/dir/deadlock"
expect_code 0 "how they stood"
expect_text "$out" '^process 0: step 7, Lamport clock [0-9]' "how they stood"
expect_text "$out" '^  waits in the barrier `all`$' "how they stood"
expect_text "$out" '^  state state: replicated u64 scalar, 8 B: 42$' "how they stood"
expect_text "$out" 'read at safe points only: buffer, list$' "how they stood"
h5dump -a waits "$room/dir/deadlock/process-000001.h5" | grep -q '"waits for a message from 0"' || fail "HDF5 cannot read it"
run "$cairn" list "$room/dir"
expect_code 0 "no snapshot"
! grep -q 41 "$out" || fail "how they stood is no snapshot"
run "$cairn" run --quiet --dir "$room/watch" --watch deadlock,keys -n 2 -- "$tools/program_deadlock" watch
expect_code 86 "a watch"
expect_text "$err" '0 waits for a change of the key `go`, 1 waits for a message from 0' "a watch"
run "$cairn" run --quiet --dir "$room/monitor" --watch deadlock,keys -n 2 -- "$tools/program_deadlock" monitor
expect_code 86 "a monitor"
expect_text "$err" 'deadlock: 0 waits for the condition `served`, 1 waits for a message from 0' "a monitor"

echo "- what only a client outside can end is said, and the job goes on"
begin "$cairn" run --quiet --dir "$room/outside" --watch deadlock -n 2 -- "$tools/program_deadlock" monitor
until_true 60 grep -q 'condition `served`.* Only an outside client such as `cairn kv`' "$err" ||
    fail "nobody says that it waits for a condition"
"$cairn" kv notify kitchen served --dir "$room/outside" >/dev/null || fail "nobody can be notified"
finish
expect_code 86 "after the word"
expect_text "$err" 'deadlock: 0 waits for a message from 1, 1 waits for a message from 0: .*not restarted' "after the word"

echo "- a livelock is suspected, and the job goes on"
begin "$cairn" run --quiet --dir "$room/polite" --grace 0.1 -n 2 --watch deadlock -- "$jobs/philosophers" --order polite
until_true 60 grep -q 'a livelock is suspected' "$err" || fail "a livelock is not noticed"
kill -TERM "$pid"
finish

echo "- one that is slow"
watched -n 2 -- "$tools/layer_deadlock" late
expect_code 0 "a late message"
expect_text "$out" '^received 7$' "a late message"
run "$cairn" run --watch progress -- "$jobs/philosophers"
expect_code 2 "nothing else is watched for"
report
