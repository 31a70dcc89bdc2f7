#!/usr/bin/env bash
# Another client appends to a job's file just before a rollback, while the job's own client has the
# old size in its cache. The rollback must not cut that line off.
#
#   clients_neighbours.sh [glusterfs|moosefs]
#
# long
# covers: src/transparent/journal
# shellcheck source=clients_common.sh
. "$(dirname "$0")/clients_common.sh"

start_hosts "${1:-glusterfs}"
cat >"$room/job.sh" <<EOF
#!/bin/bash
echo own >>summary.txt
echo waiting >&2
until [ -e $room/gate ]; do sleep 0.05; done
EOF
chmod +x "$room/job.sh"

# A cached size lasts a second, and may be half over already. So the relaunch is met several times.
for turn in 1 2 3 4; do
    rm -f "$room/gate"
    cwd=$mnt on a sh -c "mkdir $turn && echo old >$turn/summary.txt"
    cwd=$mnt/$turn
    go_via a
    begin "${via[@]}" "$cairn" run --transparent --script --interval off --dir D -- "$room/job.sh"
    until_true 30 grep -q '^waiting' "$err" || give_up "the job does not start"
    companion=$(on a "$top/tests/heartbeats" D 0 | sed -n 's/.* pid \([0-9]*\) host .*/\1/p')
    on a sh -c "kill -KILL $companion && stat summary.txt >/dev/null" || give_up "the job has ended"
    on b flock summary.txt sh -c 'echo other >>summary.txt'
    touch "$room/gate"
    finish
    expect_code 0 "turn $turn"
    lines=$(on b flock summary.txt sh -c 'sync summary.txt && sort summary.txt' | xargs)
    [ "$lines" = "old other own" ] || fail "turn $turn: the lines are: $lines"
done
report
