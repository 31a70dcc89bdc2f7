#!/usr/bin/env bash
# Slow snapshots: the warning about --grace, and the stop before the end of the allocation.
# shellcheck disable=SC2154
in_memory=yes
. "$(dirname "$0")/../common.sh"
unset "${!SLURM_@}"
dir=$room/dir
job=("$jobs/bank" --accounts 10 --transfers 1000000 --work 10000)

# stalling COMMAND...: begins it. Its first write of a part takes 4 s.
stalling() {
    echo "1 blocked $dir/snapshots/" >"$room/stall"
    STALL=$room/stall LD_PRELOAD=$tools/preload_stall.so begin "$@"
}

echo "- a slow snapshot causes a warning long before the stop"
stalling "$cairn" run -n 2 --dir "$dir" --grace 7 --interval off -- "${job[@]}"
until_true 30 ranks_show "$dir" 2 'phase running' || give_up "it does not run"
"$cairn" snapshot "$dir" >"$room/reply" 2>&1 || fail "no snapshot: $(cat "$room/reply")"
until_true 30 grep -q 'warning: a snapshot has taken .* may not fit .* of 7 s; give --grace [0-9]*$' "$err" ||
    fail "no warning"
kill -TERM "$pid"
finish
expect_code 85 "the stop"

echo "- the next job knows that, stops by itself, and takes the time that it needs"
sed -i '/"event":"snapshot"/s/"duration":[^,}]*/"duration":600/' "$dir/log/events.jsonl"
before=$(committed "$dir")
CAIRN_END_TIME=$((EPOCHSECONDS + 600)) stalling "$cairn" run -n 2 --dir "$dir" --grace 1 --interval off -- "${job[@]}"
until_true 30 grep -q 'the allocation ends in .*, and a snapshot has taken 10 min.*; stopping after a last' "$err" ||
    fail "no stop"
kill -TERM "$pid" # Slurm's --signal is no second signal
finish
expect_code 85 "the time limit"
expect_no_text "$err" 'warning: .*last snapshot (was|may)|killed' "the time limit"
[[ $(committed "$dir") > $before ]] || fail "no last snapshot"
run "$cairn" status "$dir"
expect_text "$out" 'the time limit was near' "status"
report
