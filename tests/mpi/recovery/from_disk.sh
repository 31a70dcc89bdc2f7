#!/usr/bin/env bash
# timeout: 180
# Recovery in place without the memory for copies: ranks roll back from disk, straight into their
# arrays, beside others that have kept a copy. A resume takes no copy either. The answer is that of
# an undisturbed run.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

dir=$room/dir
heat=("$jobs/heat" --size 2048 --steps 60 --work 1000) # 11 MiB of state on each of 3 ranks

run "$cairn" run --quiet -n 3 --dir "$dir" --interval off -- "${heat[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"

# launch PATTERN OPTION...: the processes whose number under mpirun matches may copy nothing.
launch() {
    # shellcheck disable=SC2016 # the wrapper expands them
    LINGER_TIMES=1000 GATE=$room/gate GATE_AT='*/snapshots/*/process-000000.h5' LD_PRELOAD=$tools/preload_gate.so \
        begin_lasting 1000 "$cairn" run --quiet --dir "$dir" --interval off "${@:2}" -- \
        bash -c '[[ $OMPI_COMM_WORLD_RANK != $0 ]] || export CAIRN_COPY_SIZE=0; exec "$@"' "$1" "${heat[@]}"
}

# start WHAT PATTERN OPTION...: a new run of 3 ranks. The first spare is number 3.
start() {
    what=$1
    echo "- $what"
    rm -rf "$dir"
    launch "$2" -n 3 "${@:3}"
    until_true 30 ranks_show "$dir" 3 'phase running activity [1-9]' || give_up "$what: it never ran"
}

snapshot() {
    kill -USR1 "$pid"
    until_true 30 ranks_show "$dir" 3 " attempt $1 " || give_up "$what: no snapshot $1"
    until_true 30 test -f "$dir/snapshots/00000$1/snapshot.h5" || give_up "$what: snapshot $1 has no record"
}

peak_of() {
    awk '$1 == "VmHWM:" { print $2 }' "/proc/$(rank_pid "$dir" "$1")/status"
}

reads_part() {
    find "/proc/$(rank_pid "$dir" "$1")/fd" -lname "*/process-00000$1.h5" | grep -q .
}

# expect_answer RELAUNCHES
expect_answer() {
    let_go
    finish
    expect_code 0 "$what"
    cmp -s "$out" "$room/expected" || fail "$what: another answer"
    [ "$(grep -c '; restart ' "$err")" -eq "$1" ] || fail "$what: not $1 relaunches"
}

start "rank 0 from disk, rank 1 from its memory, rank 2 on a spare" '[03]' --spares 3
snapshot 1
before=$(peak_of 0)
mv "$dir/snapshots/000001/process-000001.h5" "$room/"
must_kill "$(rank_pid "$dir" 2)"
await_message 'rank 2 recovered in place'
for rank in 0 2; do
    [ "$(peak_of "$rank")" -lt $((before + 5000)) ] || fail "$what: rank $rank: $(peak_of "$rank") KiB after $before"
done

what="a second failure while rank 0 reads its part"
echo "- $what"
mv "$room/process-000001.h5" "$dir/snapshots/000001/"
: >"$room/gate"
must_kill "$(rank_pid "$dir" 2)"
until_true 30 reads_part 0 || give_up "$what: rank 0 does not read"
until_true 30 rank_shows "$dir" 2 ' view 2 ' || give_up "$what: rank 2 is not replaced"
must_kill "$(rank_pid "$dir" 1)"
until_true 30 rank_shows "$dir" 1 ' view 3 ' || fail "$what: there is no new view without the vote of rank 0"
open_gate
await_message 'ranks 1 and 2 recovered in place'
expect_answer 0

start "a survivor's part is damaged: the previous snapshot" '*' --spares 1
snapshot 1
snapshot 2
printf 'damaged!' | dd of="$dir/snapshots/000002/process-000001.h5" bs=1 seek=5000000 conv=notrunc status=none
must_kill "$(rank_pid "$dir" 2)"
await_message 'restarted from snapshot 1 '
expect_text "$err" 'cannot roll back to snapshot 2 in place: .*process-000001.h5: checksum' "$what"
expect_answer 1

start "resumed on 2 ranks, whose slabs come from 3 parts" '*'
snapshot 1
before=$(peak_of 0)
kill -TERM "$pid"
finish
launch '*' -n 2
await_message 'restarted from snapshot'
# Each of the two arrays of heat grows by 5.3 MiB.
[ "$(peak_of 0)" -lt $((before + 11000 + 7000)) ] || fail "$what: $(peak_of 0) KiB after $before"
expect_answer 0

start "rank 2 has no memory for the copy of rank 1, and the spare none for that of rank 0" '[23]' \
    --spares 2 --copies partner
snapshot 1
await_message 'rank 2: not enough memory for --copies'
until_true 30 rank_shows "$dir" 0 ' held 1 ' || give_up "$what: the part of rank 0 is not held"
must_kill "$(rank_pid "$dir" 0)"
await_message 'rank 0 recovered in place .*\(from its file\)'
expect_text "$err" 'rank 0: not enough memory to fetch the copy of its part of snapshot 1 ' "$what"
must_kill "$(rank_pid "$dir" 1)"
await_message 'rank 1 recovered in place .*\(from its file\)'
expect_answer 0
report
