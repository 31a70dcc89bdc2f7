#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/command/cli src/command/client src/command/diagnosis src/command/symbols
# `cairn status` with recovery in place, survive mode, several hosts, --transparent and a plain mpirun.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=status.bash
. "$(dirname "$0")/status.bash"
cd "$room" || exit 1
heat=("$jobs/heat" --size 16 --steps 800 --work 10)
export LINGER_TIMES=15000

last_event_is_snapshot() {
    tail -n 1 "$1/log/events.jsonl" | grep -q '"event":"snapshot"'
}

what="recovery in place"
begin_lasting 10 "$cairn" run --dir spares -n 3 --spares 2 --interval 0.2 -- "${heat[@]}"
cost=$has_lost_work
for rank in 1 0; do # the second is the one that reports to the supervisor
    until_true 30 last_event_is_snapshot spares || give_up "$what: no snapshot"
    must_kill "$(rank_pid spares "$rank")"
    await_status spares "\"cause\":\"rank $rank was lost\",\"launch\":0,\"recovery\":\"in_place\",$cost"
    cost='"snapshot":[1-9][0-9]*,"seconds_lost":[0-9]' # the time of rank 0's last commit may be lost with it
done
let_go
finish
expect_code 0 "$what"
expect_report spares 'failures +2$' 'replaced in place after' '3 and 2 spares on 1 host'

what="a survived loss"
begin "$cairn" run --dir survive -n 3 --survive -- "$jobs/coord" --quiet
until_true 30 "$cairn" kv --dir survive put key value || give_up "$what: it does not run"
must_kill "$(rank_pid survive 0)"
await_status survive '"cause":"rank 0 was lost","launch":0,"recovery":"survived"'
expect_report survive '^survive: running$' 'the others continued'
"$cairn" stop survive >/dev/null
finish

what="giving up"
run "$cairn" run --named-state --dir crash -n 1 --restarts 1 -- sh -c 'exit 75'
expect_code 69 "$what"
expect_status crash '"state":"failed".*"reason":"still failing after 1 restart"' '"exit_status":69' \
    '"recovery":"relaunch".*"recovery":"none"' '"availability":null'

what="a plain mpirun"
CAIRN_DIR=$room/plain CAIRN_INTERVAL=0.2 OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 \
    begin_lasting 10 mpirun --oversubscribe -n 2 "${heat[@]}"
await_status plain '"state":"running".*"fraction":0\.0*[1-9].*"ranks":2.*"snapshot":\{"number":[1-9]'
kill -USR2 "$(rank_pid plain 0)"
finish
await_status plain '"state":"stopped"'
expect_report plain 'note +.*plain mpirun'

if [ -x "$build/libexec/cairn/cairn-companion" ]; then
    what=--transparent
    begin "$cairn" run --transparent --dir whole -n 2 --interval 0.2 -- sh -c 'until [ -e end ]; do sleep 0.1; done'
    await_status whole '"transparent":true.*"count":[1-9]'
    must_kill "$(rank_pid whole 1)"
    await_status whole "\"recovery\":\"relaunch\",$has_lost_work,\"seconds_down\":[0-9]"
    expect_status whole '"fraction":null' "\"seconds_paused\":$positive"
    expect_report whole 'progress +not reported' '\(transparent\)'
    touch end
    finish
    expect_status whole '"state":"finished"'
fi

what="a batch job"
mkdir slurm
for command in scontrol squeue sinfo srun; do
    ln -s /bin/false "slurm/$command"
done
run env PATH="$room/slurm:$PATH" SLURM_JOB_ID=81244 SLURM_JOB_NODELIST="$(hostname)" SLURM_TASKS_PER_NODE=2 \
    SLURM_NTASKS=2 "$cairn" run --dir batch -- "$jobs/heat" --size 16 --steps 10
expect_code 0 "$what"
expect_text "$err" 'Z cairn: run: availability [0-9.]+% over .* of work lost$' "$what"
expect_status batch '"slurm_job":81244'

what="locks that do not reach other hosts"
on_host() {
    printf '%s\n' "$1" >"$room/$1"
    env CLUSTER_BOOT_ID="$room/$1" LD_PRELOAD="$tools/preload_cluster.so" "${@:2}"
}
echo first >first
begin env CLUSTER_BOOT_ID="$room/first" LD_PRELOAD="$tools/preload_cluster.so" \
    "$cairn" run --named-state --dir leased -n 1 -- sleep 1000
until_true 30 grep -q '"launch"' leased/log/events.jsonl || give_up "$what: it does not run"
[ -e leased/lock.holder ] || fail "$what: there is no lease"
expect_text <(on_host second "$cairn" status leased) '^leased: running' "$what"
must_kill "$pid"
sed -Ei 's/"time":[0-9]{3}/"time":170/' leased/log/{events.jsonl,alive} # long ago
expect_text <(on_host second "$cairn" status leased) '^leased: failed' "$what"

what="several hosts"
use_named_hosts
printf '%s slots=1\n' stone moss unused >hosts
begin_lasting 10 "$cairn" run --dir far --hostfile hosts -n 2 --interval 0.2 -- "${heat[@]}"
await_status far '"phase":"computing".*"hosts":2,"host_names":"moss, stone"'
run "$room/agent" login "$cairn" status "$room/far"
expect_text "$out" 'far: running' "$what"
"$cairn" stop far >/dev/null
finish

report
