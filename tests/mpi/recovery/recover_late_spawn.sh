#!/usr/bin/env bash
# No spare is left, and the rank that is to start another one takes so long that a second one is
# told to. Neither of the two that come then has a connection to all: one of them is given up, and
# the other one takes the place.
in_memory=yes
. "$(dirname "$0")/../common.sh"

dir=$room/dir
heat=("$jobs/heat" --size 240 --steps 200 --work 2000)

run "$cairn" run --quiet -n 2 --interval off --dir "$dir" -- "${heat[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"
rm -rf "$dir"

# Both processes run, and PROCESS has another pid than OLD.
replaced() {
    local now
    now=$(pid_of "$1")
    ranks_show "$dir" 2 'phase running' && has_committed "$dir" &&
        [ -n "$now" ] && [ "$now" != "$2" ] && [ -d "/proc/$now" ]
}

# Ranks 0 and 1 are the processes, 2 is the spare and 3 the one that starts others. It is taken for
# lost after 5 s, and is back before the second one has been started.
LATE_PROCESS=3 LATE_MS=5500 LATE_OTHERS_MS=1000 LD_PRELOAD=$tools/preload_late_spawn.so \
    begin_lasting 2000 "$cairn" run --dir "$dir" -n 2 --spares 1 --interval 0.1 -- "${heat[@]}"
before=
for victim in 1 1; do
    until_true 60 replaced $victim "$before" || fail "process $victim has no place"
    before=$(pid_of $victim)
    kill -KILL "$before"
    # A replacement runs before its recovery is complete, and a kill then would merge the two.
    until_true 60 grep -q 'recovered in place' "$err" || fail "process $victim is not recovered"
done
until_true 60 replaced 1 "$before" || fail "process 1 has no third place"
let_go
finish
expect_code 0 "two deaths, one spare"
cmp -s "$out" "$room/expected" || fail "two deaths, one spare: another answer"
expect_no_text "$err" '; restart [0-9]* of ' "two deaths, one spare"
[ "$(grep -c 'recovered in place on a spare' "$err")" -ge 2 ] || fail "not both were replaced"
report
