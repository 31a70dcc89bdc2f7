#!/usr/bin/env bash
# A run as its user sees it (docs/reference/running.md): start, status, snapshot, keep, a killed
# rank, stop, resume, go back, branch, finish and extend. Each answer is that of one undisturbed
# run.
# timeout: 120
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
cd "$room" || exit 1
dir='cairn-heat'
job=(heat --size 48 --work 500)

# status_has PATTERN...
status_has() {
    local pattern
    "$cairn" status --json >status.json || fail "$what: no status"
    for pattern; do
        show=status.json expect_text status.json "$pattern" "$what"
    done
}

stop() {
    "$cairn" stop --timeout "$patience" >/dev/null || fail "$what: it does not stop"
    finish
    expect_code 85 "$what"
    expect_text "$err" "To resume: $cairn resume .*/$dir\$" "$what"
}

# answers STEPS SNAPSHOT: the last command has resumed from that snapshot, and has the right answer.
answers() {
    expect_code 0 "$what"
    expect_text "$err" "restarted from snapshot $2 " "$what"
    diff "undisturbed-$1" "$out" || fail "$what: another answer"
}

for steps in 400 500; do
    run "$cairn" run -n 1 --dir undisturbed --interval off -- heat --size 48 --steps "$steps"
    cp "$out" "undisturbed-$steps"
    expect_text "$out" '^checksum' "undisturbed"
done

what="start"
LINGER_TIMES=300 begin_lasting 500 "$cairn" run -n 2 --interval 1h --keep 1 --final-snapshot -- "${job[@]}" --steps 400
until_true 30 rank_shows "$dir" 0 ' done [1-9]' || give_up "$what: it does not compute"
ask_for_snapshot
first=$snapshot
"$cairn" keep "$dir" "$first" >/dev/null || fail "$what: it cannot be kept"
status_has '"state": "running"' '"ranks": 2' '"failures": \[\]'

what="a killed rank"
must_kill "$(rank_pid "$dir" 1)"
until_true 30 grep -q "restarted from snapshot $first " "$err" || give_up "$what: no restart"
ask_for_snapshot
status_has '"state": "running"' '"cause": ".*signal 9'
"$cairn" resume 2>refusal
code=$?
expect_code 2 "resuming a run that is active"
expect_text refusal 'is in use by another' "resuming a run that is active"

what="stop"
stop
status_has '"state": "stopped"' '"resume": ".*cairn resume '
run "$cairn" run -n 2 --dir "$dir" -- heat --steps 7
expect_code 2 "other arguments"
expect_text "$err" "different arguments \\(${job[*]} --steps 400\\)" "other arguments"
expect_text "$err" "resume it with: $cairn resume " "other arguments"

what="resume on other ranks, and finish"
last=$((10#$(committed "$dir")))
run "$cairn" resume -n 3 --force # without the variables that have slowed it down
answers 400 "$last"
status_has '"state": "finished"' '"ranks": 3' '"cause": ".*signal 9'
run "$cairn" resume
expect_code 0 "a finished run"
expect_text "$err" 'is finished: not started again' "a finished run"

what="go back to the snapshot that was kept"
run "$cairn" resume --from "$first"
answers 400 "$first"
status_has '"state": "finished"' '"ranks": 3'

what="branch"
before=$(find "$dir" -type f -exec cksum {} + | sort)
run "$cairn" run -n 2 --dir branch --from "$dir/snapshots/$(printf %06d "$first")" -- "${job[@]}" --steps 500
answers 500 "$first"
[ "$(find "$dir" -type f -exec cksum {} + | sort)" = "$before" ] || fail "$what: the source has changed"

what="extend"
run "$cairn" resume --from-finished -- "${job[@]}" --steps 500
answers 500 "[0-9]+ \\(step (399|400),"
status_has '"state": "finished"' '"500"'

report
