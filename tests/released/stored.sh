#!/usr/bin/env bash
# timeout: 120
# What commit 8245fe9 stored opens whole: unfinished runs of heat, bank and scan go on to the answer
# that an undisturbed run of that commit gave (*.want), the store of coord has its keys, and a table
# has its rows.
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"

here=$top/tests/released
cd "$room" || exit 1
for archive in "$here"/*.tar.zst; do
    zstd -dqc "$archive" | tar -x --no-same-owner || give_up "$archive cannot be unpacked"
done
zstd -dqc "$here/scan.want.zst" >scan.want
cp "$here"/*.want .
cp -r "$top/data/flights" flights
# Two columns without a value in the first 64 KiB, which are all that scan knows before it reads:
# one of numbers, one of texts.
awk 'BEGIN {
    print "station,late,remark"
    for (i = 1; i <= 24000; i++) print "station-" i % 7 (i <= 6000 ? ",," : "," 5 + i * 37 % 1500 ",remark-" i % 50)
}' >late.csv
TZ=UTC touch -d 2026-01-01T00:00:00Z flights/* late.csv # scan does not go on with files that were changed

# go_on NAME PROCESSES JOB...: in the background, since these mostly wait
declare -A runs
go_on() {
    "$cairn" run -n "$2" --dir "$1.cairn" --interval 1 -- "${@:3}" >"$1.got" 2>"$1.err" </dev/null &
    runs[$1]=$!
    started+=("$!")
}

# resume NAME: the same, but it finds the arguments and the ranks.
resume() {
    "$cairn" resume "$1.cairn" --interval 1 >"$1.got" 2>"$1.err" </dev/null &
    runs[$1]=$!
    started+=("$!")
}

# hurried MICROSECONDS COMMAND...: its job omits the waits of --work, which cost more than its work.
hurried() {
    LINGER=$1 LINGER_TIMES=0 LD_PRELOAD=$tools/preload_linger.so "${@:2}"
}

export PATH=$jobs:$PATH # the arguments of a run are its own: a job is named as it was then
hurried 4000 go_on heat 2 heat --size 48 --steps 4000 --work 4000
chmod go-w bank.cairn/run.json
hurried 50 resume bank
go_on scan 2 scan --read-rate 150K --group-by origin,destination \
    --agg 'count,mean(delay),min(delay),max(delay),approx_distinct(distance),median(delay)' flights
go_on late 3 scan --block-size 16K --read-rate 50K --group-by station --agg 'count,min(late),max(late),min(remark)' late.csv
go_on coord 3 coord

export CAIRN_DIR=$room/coord.cairn
until_true 30 "$cairn" kv get config/k1 || fail "the store of coord cannot be read"
run "$cairn" kv get config/k1
expect_text "$out" '^changed$' "the store of coord"
run "$cairn" kv get config/k5
expect_code 1 "a key that was deleted"
kill -TERM "${runs[coord]}"
unset CAIRN_DIR

run "$jobs/scan" --group-by origin --agg 'count,sum(delay),min(date)' flights.table
expect_code 0 "a table"
cmp -s "$out" table.want || fail "a table: another answer"

for name in heat bank scan late; do
    pid=${runs[$name]} show=$name.err
    finish
    expect_code 0 "$name"
    cmp -s "$name.got" "$name.want" || fail "$name: another answer"
    expect_text "$name.err" 'restarted from snapshot [0-9]+' "$name"
done
report
