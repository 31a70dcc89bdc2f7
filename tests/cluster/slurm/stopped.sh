# shellcheck shell=bash disable=SC2034,SC2154
# Jobs that are requeued, stopped or cancelled from outside.

requeued() {
    local by=$1 what="it is requeued from outside${1:+, by srun}"
    echo "- $what"
    $by without_snapshots bank -- "${slow[@]}"
    on head scontrol requeue "$id"
    await_slurm 60 "$what" says 'start 1 on .*'
    ends_well "$what"
    expect_text "$log" 'Slurm has taken the job already \(.*restart 1\)' "$what"
    expect_text "$log" 'restarted from snapshot 1 ' "$what"
}

told_to_stop() {
    echo "- told to stop, from another host: for good"
    snapshot_of bank -- "${slow[@]}"
    stop_from "$(other_host)"
    expect_code 0 "stop"
    expect_text "$out" 'stopped after .* s; the newest committed snapshot is [0-9]' "stop"
    await_slurm 20 "stop" is_over
    [ "$(on head scontrol show job "$id" | sed -n 's/.*ExitCode=\([0-9]*\):.*/\1/p')" = 85 ] || fail "stop: not 85"
    expect_text "$log" 'stopped by cairn stop: not requeued' "stop"
    on head scontrol requeue "$id" # somebody hands it in again nevertheless
    await_slurm 60 "stop" says 'has a stop request from `cairn stop` .*: not started'
    await_slurm 20 "stop" is_over
    run "$cairn" stop --withdraw "$dir"
    on head scontrol requeue "$id"
    await_slurm 60 "stop is taken back" says 'restarted from snapshot'
    stop_from head
    took "stop"
}

cancelled() {
    echo "- cancelled: not handed in again; another job goes on in its DIR, unless it was told not to while it was queued"
    without_snapshots bank -- "${slow[@]}"
    on head scancel "$id"
    await_slurm 30 "cancelled" is_over
    await_slurm 20 "cancelled" says 'Slurm has taken the job already \(.*\): nothing to do here'
    await_slurm 20 "cancelled" says "CAIRN_DIR=$dir sbatch $top/slurm/bank.sbatch ${slow[*]} resumes it"
    [ "$(state_of "$id")" = CANCELLED ] || fail "cancelled: $(state_of "$id")"
    cancelled=$dir
    CAIRN_DIR=$cancelled submit bank --hold -- "${slow[@]}"
    run "$cairn" stop "$cancelled"
    expect_code 0 "stop before the job has begun"
    on head scontrol release "$id"
    await_slurm 30 "queued" is_over
    expect_text "$log" 'has a stop request from .cairn stop. .*: not started' "queued"
    run "$cairn" stop --withdraw "$cancelled"
    CAIRN_REQUEUES=0 CAIRN_DIR=$cancelled submit bank -- "${slow[@]}"
    await_slurm 30 "in the same DIR" says 'restarted from snapshot'
    on head scancel --batch --signal=TERM "$id" # as when the time limit is near
    await_slurm 30 "in the same DIR" is_over
    expect_text "$log" 'not requeued: it was restarted 0 times, and CAIRN_REQUEUES is 0' "CAIRN_REQUEUES"
    took "in the same DIR"
}

slow_snapshots() {
    local what="slow snapshots: the last one begins early, by Slurm's limit"
    echo "- $what"
    snapshot_of bank --time=10 -- "${slow[@]}"
    stop_from head
    await_slurm 20 "$what" is_over
    run "$cairn" stop --withdraw "$dir"
    sed -i '/"event":"snapshot"/s/"count":[0-9]*/"count":1/; s/"duration":[^,}]*/"duration":600/' \
        "$dir/log/events.jsonl"
    CAIRN_REQUEUES=0 CAIRN_DIR=$dir submit bank --time=10 -- "${slow[@]}"
    await_slurm 40 "$what" says 'stopped after a last snapshot; not requeued: .* CAIRN_REQUEUES is 0'
    expect_text "$log" 'the allocation ends in [0-9]+ min.*, and a snapshot has taken 10 min' "$what"
    took "$what"
}

service() {
    echo "- the coordination service"
    submit coord --
    await_slurm 40 "coord" "$cairn" kv --dir "$dir" --timeout 1 put config/rate 300
    on head scancel --batch --signal=TERM "$id"
    await_slurm 40 "coord comes back" says "start 1 on"
    await_slurm 40 "coord" "$cairn" kv --dir "$dir" --timeout 1 get config/rate
    stop_from head
    expect_code 0 "coord"
    expect_text "$out" 'done after' "coord"
    await_slurm 20 "coord" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "coord: it ended as $(state_of "$id")"
    took "coord"
}

beside requeued ""
beside requeued by_srun
beside told_to_stop
beside cancelled
beside slow_snapshots
beside service
