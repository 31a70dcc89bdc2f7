#!/usr/bin/env bash
# timeout: 180
# `cairn status` through the life of a run, and the default DIR of all commands.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=status.bash
. "$(dirname "$0")/status.bash"
mkdir "$room/here" && cd "$room/here" || exit 1
unset CAIRN_DIR
heat=(--quiet -n 2 --interval 0.2 -- "$jobs/heat" --size 16 --steps 800 --work 10)

what="no run"
mkdir cairn-sources
for command in status list show verify prune "trace check" "kv get key"; do
    # shellcheck disable=SC2086 # a command and its operands
    run "$cairn" $command
    expect_code 2 "$what: $command"
    expect_text "$err" 'no run in \./cairn-\*' "$what: $command"
done
run "$cairn" status --json cairn-sources
expect_code 1 "$what"
expect_text "$out" '"state": "unknown"' "$what"
expect_text "$err" 'cairn-sources: not the directory of a run' "$what"

what=running
LINGER_TIMES=15000 begin_lasting 10 "$cairn" run --trace "${heat[@]}"
await_status cairn-heat '"seconds_left":[0-9].*"count":[1-9]'
expect_status cairn-heat '"state":"running","phase":"computing"' '"fraction":0\.[0-9]+,"done":[1-9]' '"ranks":2,' \
    "\"hosts\":1,\"host_names\":\"$(hostname)\"" '"snapshot":\{"number":[1-9][0-9]*,"step":[0-9]+' '"age":[0-9]' \
    "\"seconds_paused\":$positive" '"failures":\[\]' "\"availability\":$positive" '"resume":null'
expect_report cairn-heat '^cairn-heat: running$' 'progress +[0-9.]+%, step [0-9]+, about .* left' 'failures +none'

what="a rank is killed"
must_kill "$(rank_pid cairn-heat 1)"
await_status cairn-heat '"seconds_down":[0-9]'
expect_status cairn-heat '"cause":"rank 1 was killed \(signal 9\)","launch":0,"recovery":"relaunch"' \
    "$has_lost_work" '"state":"running"'
expect_report cairn-heat ':[0-9]{2}  rank 1 was killed' 'of work lost; relaunched after .*, from snapshot [1-9]'

what="stopped, and watched until then"
"$cairn" status --watch --interval 0.1 --json >"$room/watched" &
watcher=$!
started+=("$watcher")
until_true 10 test -s "$room/watched" || fail "$what: nothing is printed"
"$cairn" stop cairn-heat >/dev/null
finish
pid=$watcher finish
expect_code 0 "$what"
expect_text <(head -n 1 "$room/watched") '"state":"running"' "$what"
expect_text <(tail -n 1 "$room/watched") '"state":"stopped".*"exit_status":85' "$what"
# shellcheck disable=SC2016 # backquotes of the message
expect_report cairn-heat '^cairn-heat: stopped' 'requested by `cairn stop`' 'to resume +.*cairn resume cairn-heat$' \
    "snapshot +$((10#$(committed cairn-heat))), step"
while read -r line; do # the supervisor's lines about events are those of the record
    grep -qF "\"message\":\"$line\"" cairn-heat/log/events.jsonl || fail "$what: '$line' is not recorded"
done < <(sed -En 's/^cairn: run: (.*(restart|stop).*)/\1/p' "$err")

what="the only DIR"
number=$((10#$(committed cairn-heat)))
for command in list show "show $number" verify "verify $number" prune "trace check"; do
    # shellcheck disable=SC2086 # a command and its operands
    run "$cairn" $command
    expect_code 0 "$what: $command"
done
run "$cairn" kv get key
expect_code 69 "$what: kv"
mkdir "$number"
run "$cairn" show "$number"
[ "$code" -ne 0 ] || fail "$what: a directory with a number for its name is taken for a snapshot"

what="the supervisor is killed"
LINGER_TIMES=15000 begin_lasting 10 "$cairn" run --trace "${heat[@]}"
await_status cairn-heat '"phase":"computing".*"launches":3'
before=$(date -u +%FT%T)
until_true 10 awk -v t="$(date +%s)" -F '[:,]' '{ exit !($4 > t + 1) }' cairn-heat/log/alive ||
    fail "$what: no heartbeat"
must_kill "$pid"
after=$(date -u +%FT%T.999)
await_status cairn-heat '"state":"failed"'
expect_status cairn-heat "\"cause\":\"cairn \\(process $pid on [^)]*\\) was killed" '"exit_status":null' \
    '"resume":"[^"]*cairn resume cairn-heat"'
ended=$(sed 's/.*"ended":"\([^Z]*\).*/\1/' "$room/json")
[[ $before < $ended && ! $after < $ended ]] || fail "$what: at $ended, and not between $before and $after"

what=finished
run "$cairn" run "${heat[@]}"
expect_code 0 "$what"
expect_status cairn-heat '"state":"finished"' '"exit_status":0' '"fraction":1\.0' '"resume":null' \
    "\"time\":\"${ended}Z\",\"cause\":\"cairn .process"
expect_report cairn-heat '^cairn-heat: finished' 'failures +2$' 'not counting .* between jobs'

what="the job's own failure"
run "$cairn" run --dir cairn-wrong -n 1 -- "$jobs/heat" --no-such-option
expect_status cairn-wrong '"state":"failed","phase":null,"reason":"[^"]*exit status 3' '"exit_status":3' \
    '"recovery":"none"'

what="several runs"
run "$cairn" status
expect_code 0 "$what"
expect_text "$out" '^cairn-heat +finished +100% .* 2 +[0-9.]+%$' "$what"
expect_text "$out" '^cairn-wrong +failed' "$what"
expect_no_text "$out" 'To resume' "$what: the failed run has saved nothing"
run "$cairn" status --json cairn-heat /nonexistent
expect_code 1 "$what"
expect_text <(tr -d ' \n' <"$out") '^\[\{.*"state":"finished".*"state":"unknown"' "$what"
for command in list prune "show 1" "trace list" "kv list"; do
    # shellcheck disable=SC2086 # a command and its operands
    run "$cairn" $command
    [ "$code" -ne 0 ] || fail "$what: $command has chosen one"
    expect_text "$err" 'several runs here: cairn-heat, cairn-wrong' "$what: $command"
done
run env CAIRN_DIR=cairn-wrong "$cairn" status
expect_text "$out" '^cairn-wrong: failed' "$what: CAIRN_DIR"
run env CAIRN_DIR=cairn-heat "$cairn" verify
expect_code 0 "$what: CAIRN_DIR"

what="another user's DIR"
if has_ordinary_user "$cairn"; then
    chmod -R a+rX . && chmod -R a-w cairn-heat
    run "${ordinary[@]}" "$cairn" status cairn-heat
    expect_text "$out" 'failures +2$' "$what"
    chmod -R u+w cairn-heat
fi

what="a DIR of an earlier release"
zstd -dqc "$top/tests/released/heat.cairn.tar.zst" | tar -x --no-same-owner
expect_status heat.cairn '"state":"(stopped|failed)"' '"ranks":[1-9]' '"snapshot":\{"number":[1-9]' \
    '"availability":null' '"resume":"[^"]*resume heat.cairn"' '"note":"[^"]*earlier release'

what="a record of format 1"
mkdir -p stored/log && cp "$top/tests/released/events.jsonl" stored/log
echo '{"format":1,"run":"48fbe7edcbe862a4","finished":true,"launches":1,"arguments":["heat"]}' >stored/run.json
TZ=UTC expect_report stored '^stored: finished .* at 2026-12-27 10:56:04$' 'failures +2$' '3 and 2 spares on 1 host' \
    'replaced in place after 55 ms, from snapshot 3'

what="a damaged run.json"
echo rubbish >cairn-wrong/run.json
run "$cairn" status cairn-wrong
expect_code 66 "$what"
expect_text "$err" 'cairn-wrong/run.json' "$what"

report
