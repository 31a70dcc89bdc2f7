#!/usr/bin/env bash
# A scan that 2dc302b8 has stopped counted blank rows, and kept the space after a name. It resumes,
# also a second time, to the counts that it would have had.
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"

cd "$room" || exit 1
zstd -dqc "$top/tests/released/2dc302b8/blank_rows.tar.zst" | tar -x --no-same-owner || give_up "no sample"
awk 'BEGIN { print "key ,v"; for (i = 1; i <= 30000; i++) print (i % 10 ? "k," i : ",") }' >blank.csv
touch -d 2026-01-01T00:00:00Z blank.csv
export PATH=$jobs:$PATH
scan=(scan --block-size 4K --read-rate 20K --format csv --group-by key --agg 'count,sum(v)' blank.csv)

begin "$cairn" run --quiet -n 2 --dir blank.cairn -- "${scan[@]}"
until_true 30 grep -q 'begun by an earlier release' "$err" || give_up "the run does not resume"
kill -TERM "$pid"
finish
expect_code 85 "a stop"
run "$cairn" run --quiet -n 3 --dir blank.cairn -- "${scan[@]}"
expect_code 0 "the second resume"
expect_text "$err" 'restarted from snapshot' "the second resume"
[ "$(paste -sd ' ' "$out")" = 'key,count,sum(v) ,3000, k,27000,405000000' ] || show=$out fail "another answer"
report
