#!/usr/bin/env bash
# timeout: 150
# Stopped scans of released versions resume with their spill runs, and what a newer version wrote is
# refused as newer and left as it is. The samples in spill/ are run directories of keys.csv, stopped
# by SIGTERM: NAME-9 by commit a81aea3 (state 9, runs 2), NAME-10 by version 0.2.0 (state 10).
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"

cd "$room" || exit 1
for archive in "$top"/tests/released/spill/*.tar.zst; do
    zstd -dqc "$archive" | tar -x --no-same-owner || give_up "$archive cannot be unpacked"
done
# Long keys fill 16 MB with few rows, and compress well.
awk 'BEGIN {
    print "key,v,w"
    for (pad = "x"; length(pad) < 2048;) pad = pad pad
    for (i = 1; i <= 8000; i++) print i % 6000 pad "," i "," (i % 5 ? 1 : "NA")
}' >keys.csv
touch -d 2026-01-01T00:00:00Z keys.csv
awk 'BEGIN { for (i = 0; i < 6000; i++) print i "," (i == 0 ? "1,6000" : i <= 2000 ? "2," 2 * i + 6000 : "1," i) }' |
    sort >sums.want
export PATH=$jobs:$PATH # a run names its job as it was named then

resume() { # DIR RANKS QUERY...
    run "$cairn" run -n "$2" --dir "$1" -- scan --memory 16M --read-rate 2M --format csv "${@:3}" keys.csv
}

sums=(--group-by key --agg 'count,sum(v)')
expect_sums() {
    expect_code 0 "$1"
    expect_text "$err" 'restarted from snapshot' "$1"
    expect_no_text "$err" 'read again' "$1"
    tail -n +2 "$out" | tr -d x | sort | cmp -s - sums.want || fail "$1: another answer"
}

expect_newer() { # NAME
    expect_code 3 "$1"
    expect_text "$err" 'newer Cairn' "$1"
    expect_no_text "$err" 'damage|corrupt' "$1"
}

sums_of() { # PATH...
    find "$@" -type f -exec cksum {} + | sort
}

echo "- a newer run, and a changed file, are refused, and the runs stay"
runs=(spill-9.cairn/spill/*.run)
printf 3 | dd of="${runs[-1]}" bs=1 seek=3 conv=notrunc status=none
before=$(sums_of spill-9.cairn/{spill,snapshots})
resume spill-9.cairn 2 "${sums[@]}"
expect_newer "a newer run"
[ "$before" = "$(sums_of spill-9.cairn/{spill,snapshots})" ] || fail "a newer run: files were changed"
printf 2 | dd of="${runs[-1]}" bs=1 seek=3 conv=notrunc status=none
touch keys.csv
resume spill-9.cairn 2 "${sums[@]}"
expect_code 3 "a changed file"
touch -d 2026-01-01T00:00:00Z keys.csv

echo "- the samples resume"
resume spill-9.cairn 2 "${sums[@]}"
expect_sums "state 9"
resume spill-10.cairn 3 "${sums[@]}"
expect_sums "state 10, on another number of ranks"

echo "- a count that took NA for a value is not continued"
resume na-9.cairn 2 --agg 'count,count(w)'
expect_code 0 "NA"
expect_text "$err" 'warning: the snapshot is of version 0.1.*all rows are read again' "NA"
expect_text "$out" '^8000,6400$' "NA"

echo "- a newer state"
mkdir later
ln -s "$tools/program_scan_newer" later/scan
PATH=$room/later:$PATH resume newer.cairn 1
before=$(sums_of newer.cairn/snapshots)
resume newer.cairn 1
expect_newer "a newer state"
[ "$before" = "$(sums_of newer.cairn/snapshots)" ] || fail "a newer state: files were changed"

echo "- a newer catalogue, and a newer shard"
printf 'a\n1\n' >small.csv
for changed in catalogue.json shard-000000.h5; do
    rm -rf table
    run "$cairn" data import table small.csv
    case $changed in
    *.json) sed -i 's/cairn catalogue 1/cairn catalogue 2/' "table/$changed" ;;
    *) "$tools/program_scan_newer" seal "table/$changed" ;;
    esac
    before=$(sums_of table)
    run_singleton scan table
    expect_newer "scan: $changed"
    run "$cairn" data check table
    cat "$out" >>"$err"
    expect_newer "check: $changed"
    run "$cairn" data import table small.csv
    expect_code 3 "import over $changed"
    [ "$before" = "$(sums_of table)" ] || fail "$changed: files were changed"
done
run_singleton scan table/shard-000000.h5
expect_newer "a shard by itself"
report
