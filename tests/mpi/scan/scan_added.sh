#!/usr/bin/env bash
# timeout: 100
# A scan does not go on when a file has come into its folder, and names that file; without it, it
# goes on to the same answer.
in_memory=yes
. "$(dirname "$0")/../common.sh"
mkdir "$room/data"
{ echo k,v && seq 300000 | sed 's/^/x,/'; } >"$room/data/1.csv"
asked=("$jobs/scan" --format csv --read-rate 600K --agg 'count,sum(v)' "$room/data")

begin_lasting_scan "$cairn" run -n 2 --interval 0.1 --restarts 0 --dir "$room/dir" -- "${asked[@]}"
until_true 30 compgen -G "$room/dir/snapshots/*/snapshot.h5" >/dev/null || give_up "no snapshot"
kill -TERM "$pid"
finish
expect_code 85 "stopped on request"

cp "$room/data/1.csv" "$room/data/0.csv"
run "$cairn" run -n 2 --dir "$room/dir" -- "${asked[@]}"
expect_code 3 "a file more"
expect_text "$err" '^scan: .*/data/0.csv: was added since the snapshot was taken' "a file more"

rm "$room/data/0.csv"
run "$cairn" run -n 2 --dir "$room/dir" -- "${asked[@]}"
expect_code 0 "as before"
expect_text "$err" 'restarted from snapshot' "as before"
expect_text "$out" '^300000,45000150000$' "as before"
report
