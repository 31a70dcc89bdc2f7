#!/usr/bin/env bash
# Four ranks divide the blocks of a CSV file. After a killed rank their answer is that of awk.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

what="a killed rank" dir=$work/cairn-scan
mkdir "$work/data"
awk 'BEGIN { print "key,value"; for (i = 1; i <= 1000000; i++) print i % 7 "," i * 31 % 1000 }' >"$work/data/rows.csv"
query=(--group-by key --agg 'count,sum(value)' data)

# At this rate the job would need minutes on any machine, so a run without it takes over.
start cairn run -n 4 -- scan --read-rate 4K --block-size 4K "${query[@]}"
await "the first blocks" rank_shows "$dir" 0 ' done [1-9]'
must cairn snapshot
must_kill "$(rank_pid "$dir" 2)"
await_text "$err" 'restarted from snapshot'
stop_run
must cairn run -n 4 --dir fast --from "$dir" -- scan --block-size 4K "${query[@]}"
show=$said.err expect_text "$said.err" 'restarted from snapshot' "$what"

awk -F, 'NR > 1 { count[$1]++; sum[$1] += $2 } END { for (key = 0; key < 7; key++) print key, count[key], sum[key] }' \
    "$work/data/rows.csv" | diff - <(awk 'NR > 1 { print $1, $2, $3 }' "$said") || fail "$what: the answer is wrong"
report
