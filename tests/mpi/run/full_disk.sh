#!/usr/bin/env bash
# What `cairn status`, `stop` and `resume` tell the user when the disk of DIR fills up during a run.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=status.bash
. "$(dirname "$0")/status.bash"
small_disk 4m || exit 77
dir=$room/small/dir

# start OPTION...: a run that has a snapshot.
start() {
    rm -rf "$room"/small/*
    LINGER_TIMES=15000 begin_lasting 10 "$cairn" run -n 2 --dir "$dir" --interval off "$@" -- \
        "$jobs/heat" --size 16 --steps 2000 --work 10
    await_status "$dir" '"phase":"computing"'
    "$cairn" snapshot "$dir" >/dev/null || give_up "$what: no snapshot"
}

fill() {
    cat /dev/zero >>"$room/small/filler" 2>/dev/null
}

# The snapshots that are removed meanwhile leave space, so it is filled again.
is_unprotected() {
    fill
    kill -USR1 "$pid"
    status_shows "$dir" '"warning":"the run is not protected: [0-9]+ snapshots? in a row failed, since the disk is full'
}

what="snapshots fail"
start
expect_status "$dir" '"warning":null'
until_true 10 is_unprotected || show=$room/json fail "$what: no warning"
expect_report "$dir" 'WARNING +the run is not protected'
expect_text <("$cairn" status "$dir" "$dir") 'dir: WARNING: the run is not protected' "$what: several runs"

what="there is space again"
rm "$room/small/filler"
until_true 10 "$cairn" snapshot "$dir" || fail "$what: no snapshot"
await_status "$dir" '"warning":null'

what="the job finishes"
fill
let_go
finish
expect_code 0 "$what"
expect_status "$dir" '"state":"finished"'
rm "$room/small/filler"
run "$cairn" resume "$dir"
expect_no_text "$err" 'resuming|restarted' "$what"
expect_text "$dir/run.json" '"finished": true' "$what"

what="a stop with a last snapshot"
start
"$cairn" stop --strict "$dir" >"$room/stop" 2>&1 || fail "$what: exit status $?"
finish
expect_no_text "$room/stop" WARNING "$what"
expect_status "$dir" '"state":"stopped"' '"warning":null'

what="a stop without one"
start --grace 1
until_true 10 is_unprotected || show=$room/json fail "$what: no warning"
"$cairn" stop "$dir" >"$room/stop" 2>&1
code=$?
show=$room/stop expect_code 73 "$what, unforced"
show=$room/stop expect_text "$room/stop" 'would lose the work .* the disk is full' "$what, unforced"
"$cairn" stop --force "$dir" >"$room/stop" 2>&1 || fail "$what: exit status $?"
finish
expect_code 85 "$what"
loss='no last snapshot was taken: .*the disk is full.*; '
loss+='the work since snapshot [0-9]+ is lost: .*s, steps [0-9]+ to [0-9]+'
show=$room/stop expect_text "$room/stop" "WARNING: $loss" "$what"
expect_text "$err" "warning: $loss" "$what"
expect_report "$dir" "WARNING +$loss"

what="a strict stop without one"
start --grace 1
until_true 10 is_unprotected || show=$room/json fail "$what: no warning"
"$cairn" stop --force --strict "$dir" >"$room/stop" 2>&1
code=$?
expect_code 73 "$what"
finish

report
