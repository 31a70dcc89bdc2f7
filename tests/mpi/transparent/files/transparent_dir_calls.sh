#!/usr/bin/env bash
# timeout: 180
# What a rank asks of DIR's file system does not grow unnoticed, and it lists no directory. The ranks
# share a file, as those of a large job do. `./dev bench calls` has the counts of whole jobs.
# shellcheck source-path=SCRIPTDIR source=../common.sh
as_caller=yes in_memory=yes
. "$(dirname "$0")/../common.sh"
ranks=8

mkdir "$room/job"
limit=150 run env CAIRN_FILES=host CAIRN_BUILD="$build" "$top/tests/snapshot_calls" "$room/job" "$ranks"
[ "$code" -eq 0 ] || give_up "the job"

# expect_at_most PHASE CALLS SYNCS: for most ranks. The first three keep the consensus log, and any
# one copies the libraries, and any one creates input-notes. A rank also examines run.json when it
# writes a heartbeat. A part takes one write. One that crosses a multiple of 1 MiB in the shared file
# takes a second (part/fill.c), and at a multiple of 2 MiB a sync_file_range (sealed/writeback.c).
expect_at_most() {
    show=$room/job/$1
    awk -v phase="$1" -v calls="$2" -v syncs="$3" -v ranks="$ranks" '
        $2 == "statx" && $3 == "./run.json" { next }
        $2 ~ /^(pwrite|sync_file_range)$/ && $3 ~ /^[.]\/snapshots\// { written[$2, $4] += $1; next }
        { made[$4] += $1 }
        $2 ~ /^(fsync|fdatasync|syncfs)$/ { synced[$4] += $1 }
        $2 == "readdir" { listed[$4] += $1 }
        END {
            for (rank = 3; rank < ranks; rank++) {
                writes = written["pwrite", rank]
                made[rank] += writes > 0
                if (writes > 2 || written["sync_file_range", rank] > 1) exit 1
                printf "- %s: rank %d: %d calls, %d syncs, %d entries\n", phase, rank, made[rank],
                    synced[rank], listed[rank]
                within += made[rank] > 0 && made[rank] <= calls && synced[rank] <= syncs && listed[rank] == 0
            }
            exit within < ranks - 5
        }' "$show" || fail "$1: more than $2 calls or $3 syncs, or a listing"
}

expect_at_most first 18 2
expect_at_most later 6 0
! grep -E '^[0-9]+ (access .*/unrecorded|fstat .*[.]tmp) [1-9]' "$show" ||
    fail "later: a rank repeats the leader's look"
expect_at_most create 45 3
expect_at_most writing 47 4
expect_at_most restart 135 0
report
