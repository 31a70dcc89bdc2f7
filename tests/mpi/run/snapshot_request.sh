#!/usr/bin/env bash
# `cairn snapshot`: which snapshot it waits for, and how it ends if there will be none.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
job=("$jobs/heat" --size 16 --steps 1000000 --work 5000)

# Makes a request in the background. `reply STATUS PATTERN` waits for its end.
request() {
    timeout "$patience" "$cairn" snapshot "$dir" >"$room/reply" 2>&1 &
    requester=$!
    started+=("$requester")
}

reply() {
    wait "$requester"
    code=$?
    show=$room/reply expect_code "$1" "$what"
    show=$room/reply expect_text "$room/reply" "$2" "$what"
}

is_forwarded() {
    grep -qs 'safe point' "$dir"/snapshot-requests/reply-*
}

# request_while_stopped RANK: the request is with the ranks, and this one holds it up.
request_while_stopped() {
    victim=$(rank_pid "$dir" "$1")
    kill -STOP "$victim"
    request
    until_true 20 is_forwarded || give_up "$what: the request is not forwarded"
}

start() {
    dir=$room/$1
    begin "$cairn" run --named-state -n 2 --dir "$dir" "${@:2}"
    until_true 30 test -d "$dir/snapshot-requests" || give_up "$what: no start"
}

what="a request before the ranks have started"
GATE=$room/gate GATE_AT='*/snapshots/*/process-*' LD_PRELOAD=$tools/preload_gate.so \
    start plain --interval off -- "${job[@]}"
request
reply 0 '^1$'
[ "$(committed "$dir")" = 000001 ] || fail "$what: it is not committed"

what="the status after a request"
for number in 2 3 4 5; do
    run "$cairn" snapshot "$dir"
    run "$cairn" status "$dir"
    show=$out expect_text "$out" "^  snapshots +$number paused the job" "$what"
done

what="several requests at once"
"$cairn" snapshot "$dir" >"$room/other" &
other=$!
request
reply 0 '^[67]$'
wait "$other" || fail "$what: the other one has failed"

what="a snapshot that cannot be written"
blocked=$dir/snapshots/$(printf %06d $((10#$(committed "$dir") + 1)))
: >"$blocked"
request
reply 73 'snapshot [78] could not be written; the cause is in .*mpirun.log'
rm "$blocked"

what="a snapshot that began before the request does not count"
request
reply 0 '^[89]$'
earlier=$(($(tail -n 1 "$room/reply") + 1))
: >"$room/gate"
kill -USR1 "$pid"
until_true 20 test -d "$dir/snapshots/$(printf %06d "$earlier")" || give_up "$what: none has begun"
request
until_true 20 is_forwarded || give_up "$what: the request is not forwarded"
"$cairn" snapshot --timeout 0.1s "$dir" 2>"$room/other"
code=$?
expect_code 75 "a timeout"
expect_text "$room/other" 'no snapshot after 0.1 s: .*; the request remains' "a timeout"
open_gate
reply 0 "^$((earlier + 1))\$"
request # behind the one that has remained
reply 0 '^[0-9]+$'

what="a relaunch"
request_while_stopped 1
must_kill "$victim"
reply 75 'failed before the snapshot was committed: .*signal 9'
request
reply 0 '^[0-9]+$'

what="the end of the run"
request_while_stopped 1
kill -TERM "$pid"
until_true 20 grep -q 'stopping after' "$err" && nap 0.1 # two signals at once count as one
kill -TERM "$pid"
reply 69 'the run ended before the snapshot was committed'
finish
request
reply 69 'no job is running'

what="local snapshots back to back"
start local --interval shared=off,local=0 --local "$room" --spares 1 -- "${job[@]}"
request
reply 0 '^[0-9]+$'
[ "$((10#$(committed "$dir")))" = "$(tail -n 1 "$room/reply")" ] || fail "$what: that snapshot is not in DIR"

what="the coordinator is replaced"
request_while_stopped 0
must_kill "$victim"
reply 0 '^[0-9]+$'
kill -TERM "$pid"
finish
expect_text "$err" 'recovered in place' "$what"

what="a program without state"
cd "$room" || exit 1
start unmodified -- "$tools/plain_steps" "$room" 1
request
reply 1 'protects no state, and runs with its own MPI'
kill -TERM "$pid"
finish

what="a script that never joins"
printf '#!/bin/sh\nexec sleep 100000\n' >"$room/idle" && chmod +x "$room/idle"
start script -- "$room/idle"
request
until_true 5 grep -q 'waiting for up to 1 h.*no rank has joined.*script' "$room/reply" ||
    show=$room/reply fail "$what: it waits in silence"
kill -TERM "$pid"
reply 69 'the run ended before the snapshot was committed'
finish

report
