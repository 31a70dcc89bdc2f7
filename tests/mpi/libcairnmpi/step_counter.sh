#!/usr/bin/env bash
# A loop that starts again on restored state ends the run with status 3, after every kind of
# restore.
in_memory=yes
. "$(dirname "$0")/../common.sh"

# count DIR HOW OPTION...
count() {
    run "$cairn" run --quiet --interval off --dir "$room/$1" "${@:3}" -- "$tools/layer_step_counter" "$2"
}

# expect_refusal RESTORED_STEP WHAT
expect_refusal() {
    expect_code 3 "$2"
    expect_text "$err" "is at step 1, but the restored state is that of step $1\. Protect the step counter" "$2"
    expect_no_text "$out" sum "$2"
}

echo "- a relaunch, and a recovery in place"
STARTS_AGAIN=1 count relaunched kill -n 2
expect_refusal '[0-9]+' "a relaunch"
[ "$(grep -c 'restarted from snapshot' "$err")" -eq 1 ] || fail "not one relaunch"
STARTS_AGAIN=1 count spares kill -n 2 --spares 1
expect_refusal '[0-9]+' "a recovery in place"
expect_no_text "$err" 'restarted from snapshot' "a recovery in place"

echo "- a resume on another number of ranks, and then with the loop corrected"
count stopped stop -n 2
expect_code 85 "a stop"
STARTS_AGAIN=1 count stopped stop -n 3
expect_refusal 51 "a resume"
count stopped stop -n 2 --final-snapshot
expect_code 0 "the corrected loop"
expect_text "$err" 'restarted from snapshot 1 \(step 51' "the corrected loop"
expect_text "$out" '^sum 100$' "the corrected loop"

echo "- a finished run is continued"
count stopped stop -n 2 --from-finished
expect_code 0 "a finished run"
expect_text "$out" '^sum 100$' "a finished run"

echo "- steps that are only labels"
CAIRN_RENUMBER_STEPS=1 STARTS_AGAIN=1 count relaunched kill -n 2
expect_code 0 "renumbered steps"
expect_text "$err" 'restarted from snapshot' "renumbered steps"
report
