#!/usr/bin/env bash
# timeout: 200
# Happened-before across locks and Paxos, and the end of a trace when a job aborts.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

# event LINE PATTERN: the first event of a line, such as c1, with this text in $room/list.
event() {
    awk -v line="$1:" -v text="$2" 'index($1, line) == 1 && $0 ~ text { print $1; exit }' "$room/list"
}

counter() {
    run "$cairn" run --quiet -n 3 --dir "$room/$1" --trace -- "$jobs/counter" --additions 3 --guard "$1"
    expect_code 0 "counter --guard $1"
    "$cairn" trace list "$room/$1" >"$room/list" || fail "list"
}

echo "- writes under a lock are ordered, and have vector clocks"
counter lock
read -r earlier later < <(awk '/writes the key counter/ { print $NF, $1 }' "$room/list" | sort -n |
    awk 'NR > 2 && $2 + 0 != last + 0 { print last, $2; exit } { last = $2 }')
run "$cairn" trace why "$room/lock" "$later" "$earlier"
expect_text "$out" "^$earlier is before $later, by 1 (lock|stored value):" "two writes"
expect_text "$out" "^$later .* \[[0-9]+,[0-9]+,[0-9]+\] +writes the key counter" "the vector of why"
run "$cairn" trace list --json "$room/lock"
expect_text "$out" '"kind":"acquire".*"vector":\[[0-9]+,[0-9]+,[0-9]+\]' "the vector of list"

echo "- each step of Paxos has its arrow"
for phase in prepare promise accept accepted; do
    read -r receive _ _ _ _ _ _ _ number _ peer < <(grep -m 1 " receives $phase for " "$room/list")
    rank=${receive%:*}
    send=$(event "c$peer" "sends $phase for [a-z]+ $number to ${rank#c}\$")
    run "$cairn" trace why "$room/lock" "$send" "$receive"
    expect_text "$out" "^$send is before $receive, by 1 Paxos message:" "$phase"
done
run "$cairn" trace draw --from 0 "$room/lock"
for phase in prepare promise accept accepted; do
    expect_text "$out" "^<path class=\"paxos\".* receives $phase for " "the arrow of $phase"
done
expect_text "$out" '^<path class="store".* gets lock/counter' "the arrow of a lock"

echo "- the messages of Paxos hide no race, and why agrees with check"
counter none
run "$cairn" trace check "$room/none"
sed -n 's/^race: \([0-9:]*\) .*, and \([0-9:]*\) .*/\1 \2/p' "$out" >"$room/races"
[ -s "$room/races" ] || show=$out fail "no race"
while read -r earlier later; do
    run "$cairn" trace why "$room/none" "$earlier" "$later"
    expect_text "$out" "^$earlier and $later are concurrent" "a race"
done <"$room/races"

for how in finalize abort crash; do
    echo "- $how: the trace has the last receive, and the message that was never received"
    run "$cairn" run --quiet -n 2 --dir "$room/$how" --trace --restarts 0 -- "$tools/layer_ending" "$how"
    run "$cairn" trace check "$room/$how"
    expect_code 0 "$how"
    expect_text "$out" '^not received: 0:[0-9]+, message [0-9]+ from 0 to 1 with tag 5: ' "$how"
    expect_text "$out" '^unmatched: 1 ' "$how"
    expect_no_text "$out" '^cut off' "$how"
    run "$cairn" trace list --process 0 "$room/$how"
    expect_text "$out" ' receives message [0-9]+ from 1$' "$how"
done
report
