#!/usr/bin/env bash
# The default interval and grace period follow the cost of a snapshot (docs/reference/interval.md).
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
unset "${!SLURM_@}"
dir=$room/dir
job=("$jobs/bank" --accounts 10 --transfers 1000000 --work 10000)

# is_planned DIR WHY CONDITION: what `cairn status` says of the next snapshot. awk evaluates CONDITION.
is_planned() {
    "$cairn" status --json "$1" 2>/dev/null | tr -d '\n' | grep -o '"next_snapshot": *{[^}]*}' >"$room/plan" &&
        grep -q "$2" "$room/plan" && awk -F '[":, }]+' "{ for (i = 1; i < NF; i++) of[\$i] = \$(i + 1) + 0 }
            END { cost = of[\"cost\"]; interval = of[\"interval\"]; seconds = of[\"seconds\"]
                  exit !($3) }" "$room/plan"
}
expect_plan() {
    until_true 30 is_planned "$@" || give_up "$what: the plan is $(cat "$room/plan")"
}
# start WHAT OPTION...: `begin` would add --grace to a command that starts with `cairn run`.
start() {
    what=$1
    echo "- $what"
    begin env "$cairn" run --dir "$dir" "${@:2}"
}
# stop PATTERN: of the grace period.
stop() {
    "$cairn" stop --strict "$dir" >"$room/stop" 2>&1 || fail "$what: $(cat "$room/stop")"
    finish
    expect_code 85 "$what"
    [ $# -eq 0 ] || expect_text "$err" "grace period $1 s" "$what"
}
# slow_down_snapshots [SECONDS]
slow_down_snapshots() {
    sed -i '/"event":"snapshot"/s/"duration":[^,}]*/"duration":'"${1:-600}"/ "$dir/log/events.jsonl"
}

start "a small job has the shortest interval" -n 2 -- "${job[@]}"
expect_plan "$dir" 'shortest.*estimated' 'interval >= 30 && interval < 31'
stop 30

slow_down_snapshots
start "a resume knows the measured cost" -n 2 -- "${job[@]}"
expect_plan "$dir" 'a cost of 10 min.*share' 'cost == 600 && interval == 12000 && seconds > 11000'
stop 1830

slow_down_snapshots
start "so does a list of levels without shared" -n 2 --interval local=2d --local "$room" -- "${job[@]}"
expect_plan "$dir" share 'interval == 12000'
stop 1830

slow_down_snapshots 60
start "at most an hour of work is at risk" -n 2 -- "${job[@]}"
expect_plan "$dir" 'an hour of work' 'cost == 60 && interval == 3540'
stop

start "options that are given hold" -n 2 --interval 30 --grace 777 -- "${job[@]}"
expect_plan "$dir" 'as --interval says' 'interval == 30'
stop 777

rm "$dir/invocation.json" # the line would keep those options
slow_down_snapshots
for hour in -3 -2; do
    printf '{"event":"computing","time":%d}\n{"event":"failure","time":%d,"recovery":"relaunch"}\n' \
        $((EPOCHSECONDS + hour * 3600)) $((EPOCHSECONDS + hour * 3600 + 3599))
done >"$room/failures"
sed -i "1r $room/failures" "$dir/log/events.jsonl"
start "after two failures, a snapshot fits between them" -n 2 -- "${job[@]}"
expect_plan "$dir" optimum 'cost == 600 && interval > 2000 && interval < 2600'
stop

rm -rf "$dir"
cat >"$room/grow" <<'SCRIPT'
#!/bin/sh
while [ ! -e "$1" ]; do sleep 0.1; done
[ "$OMPI_COMM_WORLD_RANK" = 0 ] || dd if=/dev/zero bs=150M count=1 | sleep 1000
sleep 1000
SCRIPT
printf '#!/bin/sh\nmpirun --oversubscribe -n 2 %s/grow %s/go\n' "$room" "$room" >"$room/job.sh"
chmod +x "$room/grow" "$room/job.sh"
start "the estimate follows the memory of all ranks, also in a step" --script -- "$room/job.sh"
expect_plan "$dir/steps/000001" 'shortest.*estimated' 'interval < 31'
: >"$room/go"
expect_plan "$dir/steps/000001" 'estimated.*share' 'cost > 0.5 && cost < 0.7 && interval > 100 && seconds > 31'
stop

what="a plain mpirun has the same rule"
echo "- $what"
rm -rf "$dir"
CAIRN_DIR=$dir CAIRN_MTBF=0.2 OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
    begin mpirun "${raw[@]}" -n 1 "${job[@]}"
until_true 30 has_committed "$dir" || fail "$what: no snapshot"
kill -USR2 "$pid"
finish
expect_text "$err" 'one takes [0-9.e-]+ s, so the interval is' "$what"

what="after Slurm's SIGTERM, a rank completes a slow snapshot"
echo "- $what"
rm -rf "$dir"
echo "0 blocked $dir/snapshots/" >"$room/stall"
CAIRN_TERM=2 CAIRN_TERM_WAITS=1 STALL=$room/stall LD_PRELOAD=$tools/preload_stall.so \
    begin "$cairn" run -n 1 --dir "$dir" -- "${job[@]}"
until_true 30 rank_shows "$dir" 0 'phase running.* done [1-9]' || give_up "$what: it does not run"
kill -TERM "$("$top/tests/heartbeats" "$dir" 0 | sed -n 's/.* pid \([0-9]*\) .*/\1/p')"
finish
expect_code 85 "$what"
has_committed "$dir" || fail "$what: no last snapshot"
[ ! -e "$room/stall" ] || fail "$what: no write was slow"
report
