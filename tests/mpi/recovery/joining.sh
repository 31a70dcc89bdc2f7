#!/usr/bin/env bash
# timeout: 100
# With spares mpirun ends nobody for another one's sake. A launch in which not all can join ends
# all the same.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
limit=30
job=("$jobs/heat" --size 10 --steps 1)

what="the last rank is killed before it has joined"
echo "- $what"
# shellcheck disable=SC2016 # the shell of each rank expands it
run "$cairn" run --named-state --quiet -n 1 --spares 1 --dir "$room/dir" -- sh -c \
    '[ "$CAIRN_LAUNCH $OMPI_COMM_WORLD_RANK" != "0 $((CAIRN_RANKS - 1))" ] || kill -KILL $$; exec "$@"' sh "${job[@]}"
expect_code 0 "$what"
expect_text "$err" 'rank 1 ended before it had joined; restart 1 ' "$what"

# Eight pages are written before the launch, and the ranks need four more to join.
for pages in 8 11; do
    small_disk $((pages * $(getconf PAGESIZE))) || break
    what="the disk is full at the start, with $pages pages"
    echo "- $what"
    run "$cairn" run --quiet -n 2 --spares 1 --dir "$room/small/dir" -- "${job[@]}"
    expect_code 73 "$what"
    expect_text "$err" '^cairn: rank 0: .*([Ss]pace|full)' "$what"
    expect_no_text "$err" '; restart ' "$what"
    umount --lazy "$room/small"
done
report
