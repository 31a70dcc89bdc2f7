#!/usr/bin/env bash
# timeout: 120
# On a tree with inner nodes, requests for a snapshot and for a stop reach rank 0 from any rank. A rank
# of a stencil exchanges messages of a snapshot only with its neighbours, in the grid and in the tree.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

ranks=16
dir=$room/dir

# A rank that is still in cairn_restore ignores SIGUSR1.
have_begun() {
    ranks_show "$dir" "$1" 'phase running .* step [1-9]'
}

CAIRN_STATS=1 begin "$cairn" run -n "$ranks" --dir "$dir" --interval off -- \
    "$jobs/heat" --size 32 --steps 1000000000 --work 20000
until_true 30 have_begun "$ranks" || give_up "the job does not begin"

echo "- a leaf requests a snapshot"
kill -USR1 "$(rank_pid "$dir" 15)"
until_true 30 has_committed "$dir" || give_up "no snapshot is committed"

echo "- all ranks but 0 request a stop"
mapfile -t pids < <(heartbeats "$dir" | sed -n 's/.* pid \([0-9]*\) .*/\1/p' | grep -vx "$(rank_pid "$dir" 0)")
kill -USR2 "${pids[@]}"
finish
expect_code 85 "the stop"
expect_text "$err" '^cairn: snapshots: 2 attempts, 2 committed, 0 abandoned$' "requests are merged"

# A rank has 2 neighbours in the grid, and 5 in the tree. Those get a marker only if the barrier is slow.
# It has an ACK for each marker, 5 waves for each of 4 children, and 4 answers for its parent.
echo "- the messages of the last snapshot"
counts=$(sed -nE 's/^cairn: rank [0-9]+: snapshot 2: markers //p' "$err" | tr -c '0-9\n' ' ')
[ "$(wc -l <<<"$counts")" -eq "$ranks" ] || fail "not every rank has printed its counts"
while read -r markers_out markers_in others_out others_in; do
    ((markers_out >= 1 && markers_out <= 7 && markers_in >= 1 && markers_in <= 7)) ||
        fail "a rank has sent $markers_out markers, and received $markers_in"
    ((others_out <= markers_in + 24 && others_in <= markers_out + 21)) ||
        fail "a rank has sent $others_out other messages, and received $others_in"
done <<<"$counts"

echo "- a request to stop goes around a lost rank"
dir=$room/survive
begin "$cairn" run -n 7 --survive --dir "$dir" --interval off -- \
    "$jobs/scan" --format csv --agg count --block-size 4K --read-rate 1K "$top/data/flights"
until_true 30 rank_shows "$dir" 0 ' done [1-9]' || give_up "the job does not begin"
child=$(rank_pid "$dir" 4)
must_kill "$(rank_pid "$dir" 3)"
kill -USR2 "$child"
finish
expect_code 85 "the stop without the parent"
expect_text "$err" 'the job stops without a last snapshot: a rank is lost' "the stop without the parent"
report
