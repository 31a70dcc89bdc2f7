#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/rank/recovery src/rank/membership src/protocols/recovery src/protocols/spanning
# Recovery in place on a tree of 10 processes: 0 is the root, and 1, 4 and 7 have two children each.
# All processes of a host are killed at once, and then the root. Their parts come from other hosts.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

use_named_hosts
printf 'stone slots=4\ncairn slots=3\nrock slots=3\npebble slots=4\n' >"$room/hosts"
dir=$room/dir
job=("$jobs/heat" --size 120 --steps 600 --work 1000)

run "$cairn" run --quiet --dir "$dir" -n 10 --interval off -- "${job[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"
rm -rf "$dir"

all_are_held() {
    ranks_show "$dir" 10 'phase running activity [1-9].* held [1-9]'
}

request_snapshot() {
    kill -USR1 "$pid"
    until_true 10 all_are_held && until_true 10 has_committed "$dir"
}

has_recovered() {
    grep -Eq "^cairn: rank[a-z0-9, ]* $1[ ,].*recovered in place" "$err"
}

CAIRN_STATS=1 begin_lasting 1000 "$cairn" run --quiet --dir "$dir" --hostfile "$room/hosts" -n 10 --spares 4 \
    --copies partner --interval off --hang-timeout "$patience" -- "${job[@]}"
until_true 30 ranks_show "$dir" 10 'phase running activity [1-9]' || give_up "never ran"
request_snapshot || give_up "no copies of a snapshot"
must_kill "$(rank_pid "$dir" 4)" "$(rank_pid "$dir" 5)" "$(rank_pid "$dir" 6)"
for process in 4 5 6; do
    until_true 30 has_recovered $process || give_up "process $process is not replaced"
done
must_kill "$(rank_pid "$dir" 0)"
until_true 30 has_recovered 0 || give_up "process 0 is not replaced"
let_go
finish
expect_code 0 "two recoveries"
cmp -s "$out" "$room/expected" || fail "another answer"
expect_no_text "$err" '; restart ' "two recoveries"
# Each partner is four processes further on, and so on another host.
expect_text "$err" '(\(|4 )from the memory of rank 8' "the inner node's part"
expect_text "$err" '(\(|6 )from the memory of rank 0' "a leaf's part"

# In each view, a process sends READY to its parent and RESUME to its children.
views=$(sed -n 's/^cairn: rank 9: sent .* messages to recover, in \([0-9]*\) views$/\1/p' "$err")
[ "${views:-9}" -le 4 ] || fail "$views views"
for expected in 0:3 1:3 2:1 3:1 4:3 5:1 6:1 7:3 8:1 9:1; do
    sent=$(sed -n "s/^cairn: rank ${expected%:*}: sent \([0-9]*\) messages to recover.*/\1/p" "$err")
    if [ "${sent:-0}" -lt "${expected#*:}" ] || [ "$sent" -gt $((${expected#*:} * views)) ]; then
        fail "process ${expected%:*} has sent $sent messages in $views views"
    fi
done
report
