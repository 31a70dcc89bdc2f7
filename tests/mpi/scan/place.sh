#!/usr/bin/env bash
# timeout: 200
# wide
# covers: src/extras/scan/plan src/extras/scan/schedule jobs/scan
# Where data lie: each process reads on its own host what the catalogue, or --replica HOST:FOLDER, says is there, and others only when it
# has nothing else to do. Hosts here are names: each process runs in a UTS namespace of its own.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
query=(--format csv --group-by origin --agg 'count,sum(delay)')

run unshare --uts true
if [ "$code" -ne 0 ]; then
    skip "only root can make hosts"
fi
cat >"$room/on-host" <<'HOST'
#!/bin/sh
# Even ranks are on one host, odd ones on another. With EXCHANGED, a run's folder: the other way round once it has snapshots.
ls "$EXCHANGED"/snapshots/*/snapshot.h5 >/dev/null 2>&1 && other=1
exec unshare --uts sh -c 'hostname "host$(((OMPI_COMM_WORLD_RANK + $0) % 2)).cluster" && exec "$@"' "${other:-0}" "$@"
HOST
chmod +x "$room/on-host"

scan_on() {
    local count=$1
    shift
    run mpirun --oversubscribe "${raw[@]}" -n "$count" "$room/on-host" "$jobs/scan" "${query[@]}" "$@"
}

# "own elsewhere stolen" of the closing lines
places() {
    sed -nE 's/.*; ([0-9.]+ [kM]?B) read locally, ([0-9.]+ [kM]?B) elsewhere, ([0-9]+) blocks? stolen$/\1, \2, \3/p' "$err"
}

answer() {
    expect_code 0 "$1"
    cmp -s "$out" "$room/expected" || fail "$1: another answer"
}

run "$cairn" data import --rows 10000 "$room/table" "$top/data/flights"
expect_code 0 "import"
scan_on 1 "$room/table"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"

echo "- what is written down"
mkdir "$room/even" "$room/odd" "$room/empty"
for i in 00 02 04 06 08 10; do cp "$room/table/shard-0000$i.h5" "$room/even/"; done
for i in 01 03 05 07 09 11; do cp "$room/table/shard-0000$i.h5" "$room/odd/"; done
run "$cairn" data place "$room/table" "host0:$room/even" "host1.cluster:$room/odd"
expect_code 0 "place"
expect_text "$out" "^host0:$room/even$" "place"
run "$cairn" data place "$room/table" "$room/even"
expect_code 0 "a place of all hosts"
expect_text "$out" "^$room/even: 6 of 12 shards$" "a place of all hosts"
run "$cairn" data place --forget "$room/table" "$room/even"
expect_code 0 "forget"
expect_no_text "$out" "^$room/even" "forget"
run "$cairn" data place "$room/table" "$room/empty"
expect_code 3 "an empty place"
expect_text "$err" "empty: holds no shard of this data set$" "an empty place"
run "$cairn" data place --forget "$room/table" host9:/data
expect_code 3 "forget what is none"
run "$cairn" data place "$room/table" host9:data
expect_code 3 "a relative one"

echo "- read where they lie"
scan_on 4 --read-rate 500K "$room/table"
answer "two hosts"
[ -n "$(places)" ] || fail "nothing is said of hosts"
read -r own _ <<<"$(places)"
awk -v own="$own" 'BEGIN { exit !(own > 0) }' || fail "nothing was read locally: $(places)"
scan_on 2 --read-rate 500K "$room/table"
answer "two hosts, a process each"
rm "$room/table/shard-000006.h5" # process 0, which makes the plan, sees the one of its host
scan_on 4 "$room/table"
answer "what is not in the folder is read where it lies"
cp "$room/even/shard-000006.h5" "$room/table/"

echo "- damaged where it lies, and read elsewhere; replicas that are named for this scan alone"
at=$(grep -abo 'ATL' "$room/even/shard-000004.h5" | sed -n '50s/:.*//p')
printf x | dd of="$room/even/shard-000004.h5" bs=1 seek="$at" conv=notrunc status=none
scan_on 4 "$room/table"
answer "damaged on its host"
expect_text "$err" "$room/even/shard-000004.h5: (column .*checksum.*|is another file); reading $room/table/shard-000004.h5" "damaged on its host"
cp "$room/table/shard-000004.h5" "$room/even/"
run "$cairn" data place --forget "$room/table" "host0:$room/even" "host1.cluster:$room/odd"
expect_code 0 "forget both"
scan_on 4 --replica "host1:$room/odd" "$room/table"
answer "one replica"
[ -n "$(places)" ] || fail "nothing is said of hosts"
scan_on 4 --replica "host7:$room/odd" "$room/table"
answer "a replica on another host"
expect_text "$err" '; 0 B read locally, ' "a replica on another host"

echo "- one host has a single shard: its process waits before it steals, but not for ever"
mkdir "$room/most"
cp "$room/table"/shard-*.h5 "$room/most/" && rm "$room/most/shard-000003.h5"
mkdir "$room/single"
cp "$room/table/shard-000003.h5" "$room/single/"
unequal=(--block-size 30K --read-rate 300K --replica "host0:$room/most" --replica "host1:$room/single" "$room/table")
scan_on 2 --near-wait 60 "${unequal[@]}"
answer "it waits"
expect_text "$err" ' 0 blocks stolen$' "it waits"
for wait in 0 0.05; do
    scan_on 2 --near-wait $wait "${unequal[@]}"
    answer "it waits $wait s"
    expect_text "$err" ' ([1-9]|[1-9][0-9]+) blocks? stolen$' "it waits $wait s"
done
scan_on 2 --near-wait 0.25 --explain "${unequal[@]}"
expect_text "$out" '^blocks on its own host come first; it waits 0.25 s before it reads from another host$' \
    "--explain"
scan_on 1 --near-wait soon "$room/table"
expect_code 3 "no such time"

echo "- through a kill"
run "$cairn" data place "$room/table" "host0:$room/even" "host1:$room/odd"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 4 --interval 0.1 --kill 1@50% --dir "$room/killed" -- "$room/on-host" "$jobs/scan" --read-rate 300K "${query[@]}" "$room/table"
answer "killed"
expect_deaths 1 "killed"

echo "- nothing but the catalogue is everywhere: each shard is on one host alone"
mkdir "$room/apart"
cp "$room/table/catalogue.json" "$room/apart/"
scan_on 4 "$room/apart"
answer "apart"
expect_text "$err" '; [0-9.]+ [kM]B read locally, 0 B elsewhere, 0 blocks stolen$' "apart"
scan_on 1 "$room/apart"
expect_code 3 "nobody on the other host"
expect_text "$err" '^scan: .*shard-000001.h5: no rank of this job runs on a host that has this file$' \
    "nobody on the other host"
run "$cairn" data check --quiet "$room/apart"
expect_code 0 "a check on a third host"
expect_text "$out" '^not checked: 12 shards on other hosts$' "a check on a third host"
run unshare --uts sh -c 'hostname host0 && exec "$@"' sh "$cairn" data check "$room/apart"
expect_code 0 "a check on the first host"
expect_text "$out" "^$room/even/shard-000004.h5: whole, " "a check on the first host"
expect_text "$out" '^not checked: 6 shards on other hosts$' "a check on the first host"
export EXCHANGED=$room/apart.dir
for mode in "" "--spares 1" --survive; do
    rm -rf "$EXCHANGED"
    # shellcheck disable=SC2086
    CAIRN_KILL_WAITS=1 run "$cairn" run -n 4 --interval 0.1 --kill 1@50% $mode --dir "$EXCHANGED" -- "$room/on-host" "$jobs/scan" --read-rate 300K "${query[@]}" "$room/apart"
    answer "killed, ${mode:-a new launch} with the hosts exchanged"
    expect_deaths 1 "killed, ${mode:-a new launch}"
done
report
