#!/usr/bin/env bash
# shellcheck disable=SC2016,SC2030,SC2031 # scripts are quoted, and each case is a subshell
# wide
# timeout: 240
# covers: src/command/cli/sbatch src/command/scheduler src/transparent/companion/effort.c
# The starts of a job of `cairn sbatch`, with scripts in the place of Slurm's commands: the total
# time, idle starts, a preemption's grace time, and a slurmctld that is slow or away.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
export XDG_STATE_HOME=$room/state PATH=$room/slurm:$PATH

# The commands show the files `job` and `end` of the case's directory. They wait while it has the
# file `slow`, and fail while it has `away`.
mkdir "$room/slurm"
cat >"$room/slurm/sbatch" <<'END'
#!/bin/sh
echo "${0##*/} $*" >>"$MOCK/calls"
while [ -e "$MOCK/slow" ]; do : >"$MOCK/is-waiting"; sleep 0.2; done
[ ! -e "$MOCK/away" ] || exit 1
case "${0##*/} $*" in
sbatch*) cat >"$MOCK/wrapper" && echo "Submitted batch job 7" ;;
"scontrol show job"*) cat "$MOCK/job" ;;
"scontrol requeue"*) : >"$MOCK/is-requeued" ;;
squeue*%L) echo "0:$(($(cat "$MOCK/end") - $(date +%s)))" ;;
esac
END
chmod 755 "$room/slurm/sbatch"
ln -s sbatch "$room/slurm/scontrol" && ln -s sbatch "$room/slurm/squeue"

# submit SECONDS_OF_THE_LIMIT OPTIONS... <<END: the script's lines.
submit() {
    export MOCK=$room/$what
    mkdir -p "$MOCK/work" && cd "$MOCK/work" || exit 1
    dir=$PWD/.cairn/7 out=$MOCK/out err=$MOCK/said show=$MOCK/out
    seconds=$1
    { echo '#!/bin/bash' && cat; } >job.sh
    "$cairn" sbatch "${@:2}" job.sh >/dev/null 2>"$err" || give_up "$what: the submission"
    restarts=-1
}

start() {
    rm -f "$MOCK/is-requeued"
    echo $(($(date +%s) + seconds)) >"$MOCK/end"
    echo "JobState=RUNNING Requeue=1 Restarts=$((restarts += 1))" >"$MOCK/job"
    SLURM_JOB_ID=7 SLURM_RESTART_COUNT=$restarts bash "$MOCK/wrapper" >>"$out" 2>&1 </dev/null &
    pid=$!
    trap 'kill -TERM "$pid" 2>/dev/null' EXIT
}

is_computing() {
    has_step_events 0 computing $((restarts + 1))
}

# expect_end STATUS WHAT: the job is not requeued.
expect_end() {
    finish
    expect_code "$1" "$what"
    [ ! -e "$MOCK/is-requeued" ] || fail "$what: the job is requeued"
    expect_text "$out" "$2" "$what"
}

expect_requeue() {
    finish
    expect_code 85 "$what"
    [ -e "$MOCK/is-requeued" ] || give_up "$what: start $restarts is not requeued"
}

idle() {
    submit 36000 <<<'sleep infinity & wait'
    while [ "$restarts" -lt 4 ]; do
        start
        await "start $restarts" is_computing
        kill -TERM "$pid"
        expect_requeue
    done
    expect_text "$MOCK/calls" 'Comment=cairn: round 5, snapshot [0-9]+ at 2' "$what"
    start
    expect_end 69 'the last 5 starts have saved no work'
}

# Only the step computes. An event in the future makes each start seem to have lasted for its limit.
busy() {
    submit 36000 --signal=B:USR1@60 <<<'mpirun -n 1 sh -c "while :; do seq 9000000 >/dev/null; sleep 0.3; done"'
    expect_text "$err" 'warning: --signal is not sent' "$what"
    while [ "$restarts" -lt 19 ]; do
        start
        await "start $restarts" is_computing
        await "work in start $restarts" test -e "$(step_dir 1)/status/computed"
        kill -TERM "$pid"
        expect_requeue
        echo "{\"event\":\"progress\",\"time\":$(($(date +%s) + 36000))}" >>"$dir/log/events.jsonl"
    done
    expect_text "$MOCK/calls" 'Comment=cairn: round 20, snapshot [0-9]+ of step 1 at 2' "$what"
    start
    expect_end 69 'used up its total time.*--resume 7'
}

trapping() {
    echo 'trap "echo warned; exit 0" USR1; while :; do sleep 0.5; done'
}

# The first start ends at its time limit, and the total time has only room for a second one.
given_total() {
    submit 20 --signal=B:USR1@60 --cairn-total-time 40s < <(trapping)
    expect_no_text "$err" warning "$what"
    start
    expect_requeue
    expect_no_text "$out" warned "$what"
    start
    expect_end 0 warned
}

preempted() {
    submit 36000 --signal=B:USR1@60 --cairn-interval=off < <(trapping)
    start
    await "the script" is_computing
    echo "JobState=RUNNING Restarts=0 StartTime=2000-01-01T00:00:00 PreemptTime=$(date -u +%FT%T)" \
        "EndTime=$(date -u -d '100 seconds' +%FT%T)" >"$MOCK/job"
    kill -URG "$pid"
    expect_requeue
    has_committed "$dir" || fail "$what: there is no last snapshot"
    expect_no_text "$out" warned "$what"
}

# SIGTERM arrives during a query, which does not end before there is a snapshot.
slow() {
    submit 36000 --cairn-interval=off < <(trapping)
    start
    await "the script" is_computing
    touch "$MOCK/slow"
    kill -URG "$pid"
    await "a query" test -e "$MOCK/is-waiting"
    kill -TERM "$pid"
    await "the last snapshot" has_committed "$dir"
    [ "$(grep -c '^scontrol show job' "$MOCK/calls")" = 2 ] || fail "$what: the snapshot has waited for a query"
    rm "$MOCK/slow"
    expect_requeue
}

away() {
    submit 36000 < <(trapping)
    start
    await "the script" is_computing
    touch "$MOCK/away"
    kill -TERM "$pid"
    await "the pause" grep -q 'the batch system does not respond' "$dir/log/slurm.log"
    rm "$MOCK/away"
    expect_requeue
}

# The cases mostly wait, so they run side by side.
cases=()
for what in away given_total busy idle preempted slow; do
    ("$what" && [ "$failures" = 0 ]) >"$room/$what.log" 2>&1 &
    cases+=("$what:$!")
done
for entry in "${cases[@]}"; do
    wait "${entry#*:}" || show=$room/${entry%:*}.log fail "${entry%:*}"
done
report
