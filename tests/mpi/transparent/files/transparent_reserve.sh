#!/usr/bin/env bash
# On a nearly full disk, the journal and the log give way to the program. A rollback that needs what
# was given up is refused, and the next snapshot protects the run again.
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

small_disk 64m || skip "a small disk needs root"
small=$room/small dir=$room/small/run
as_user+=(env -C "$small")
head -c 32M /dev/urandom >"$room/data"
unprotected='warning: .*nearly full.*cannot be resumed until the next snapshot.*--force or --start-over'

# start WHAT SCRIPT: the disk has no space for a second file like `old`.
start() {
    what=$1
    echo "- $what"
    rm -rf "${small:?}"/* "${work:?}"/*
    yes | head -c 32M >"$small/old" && give "$small"
    command=(-n 1 --interval off -- sh -ec
        'gate() { echo "at $1"; until [ -e "$0/$1" ]; do sleep 0.05; done; }; '"$2" "$work")
    begin_transparent "${command[@]}"
}

# expect_data FILE
expect_data() {
    touch "$work/end" && finish
    expect_code 0 "$what"
    cmp -s "$small/$1" "$room/data" || fail "$what: $1 is wrong"
}

start "a rollback past what was given up" 'gate begin; dd if=../data of=old bs=1M conv=notrunc; gate end'
await_text "$out" 'at begin' && take_snapshot
touch "$work/begin"
await_text "$out" 'at end' && await_text "$err" "$unprotected"
kill_job
run_transparent "${command[@]}"
expect_code 66 "$what"
expect_text "$err" 'without a record \(the disk was nearly full' "$what"
cmp -s "$small/old" "$room/data" || fail "$what: the file was touched"
expect_text "$err" 'without a record.*--force' "$what"
begin_transparent --force "${command[@]}"
expect_data old

start "the next snapshot protects again" 'rm old; cp ../data new; gate more; echo once >>rows; gate end'
await_text "$out" 'at more' && await_text "$err" "$unprotected"
take_snapshot
touch "$work/more"
await_text "$out" 'at end' && kill_job
begin_transparent "${command[@]}"
expect_data new
expect_count "$small/rows" once 1

start "older snapshots go first" 'gate begin; rm old; gate more; dd if=../data bs=64K >>new; gate end'
await_text "$out" 'at begin' && take_snapshot
touch "$work/begin"
await_text "$out" 'at more' && take_snapshot
touch "$work/more"
await_text "$out" 'at end' && await_text "$err" 'older snapshots cannot be resumed'
kill_job
begin_transparent "${command[@]}"
expect_data new

hidden=$(reachable "$tools/preload_hidden_quota.so")
CAIRN_DISK_RESERVE=2 LD_PRELOAD=$hidden start "a quota that only a write finds" 'cat ../data >old'
expect_data old
expect_text "$err" "$unprotected" "$what"

start "a write that fits in no case costs no snapshot" 'rm old; fallocate -l 100M new || true'
finish
expect_no_text "$err" 'nearly full' "$what"

echo old >"$room/deck"
start "a long manifest" 'gate begin; read -r line <../deck; name=$(printf %0200d 0)
    for i in $(seq 6000); do : >$0/$name$i; done; gate listed; head -c 900K ../data >result; gate end'
await_text "$out" 'at begin' && take_snapshot
fallocate -l $(($(df -k --output=avail "$small" | tail -n 1) - 2000))K "$small/filler"
touch "$work/begin"
# The result must not fill the disk first, since the rows about reads then could not be kept.
await_text "$err" "the list of the program's files was dropped" && touch "$work/listed"
await_text "$out" 'at end' && rm "$small/filler" && kill_job
expect_count "$err" "the list of the program's files was dropped" 1
echo new >"$room/deck"
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'input file [^ ]*deck has changed' "$what"
begin_transparent --force "${command[@]}"
await_text "$out" 'at end' && await "the last file" test -s "$small/result" && take_snapshot && kill_job
touch "$work/end"
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 0 "$what"
expect_text "$err" 'warning: .*dropped on a nearly full disk, so it is unknown' "$what"

what="a long log"
rm -rf "${small:?}"/* && fallocate -l 58M "$small/filler"
run "${as_user[@]}" "$cairn" run --transparent --dir "$dir" -n 1 --interval off -- \
    sh -ec 'yes "$(seq -s " " 300)" | head -c 8M >&2; head -c 500K /dev/zero >"$0/result"' "$small"
expect_code 0 "$what"
expect_text "$dir/log/mpirun.log" 'the earlier lines were dropped' "$what"
report
