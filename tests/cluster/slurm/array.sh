# shellcheck shell=bash disable=SC2034,SC2154
# Each task of a job array is a job of its own, although the last one has the array's own number.

task_is() {
    [ "$(state_of "${array}_$1")" = "$2" ]
}

tasks_run() {
    local task
    [ "$(for task in "$room"/array-*; do heartbeats "$task"; done | grep -c 'phase running')" -eq 9 ]
}

array() {
    local array what="a task of an array is requeued"
    echo "- $what: not the others, nor one that was cancelled"
    cat >"$room/array.sbatch" <<'SCRIPT'
#!/usr/bin/env bash
#SBATCH --requeue --open-mode=append --output=array-%a.log
. "$CAIRN_HOME/slurm/cairn.sh" || exit 2
CAIRN_DIR=$SLURM_SUBMIT_DIR/array-$SLURM_ARRAY_TASK_ID
cairn_batch bank "$@"
SCRIPT
    hand_in --array=1-3 --nodes=3 "$room/array.sbatch" "${slow[@]}"
    array=$id
    await_slurm 60 "$what" tasks_run
    on head scancel "${array}_2"
    await_slurm 60 "$what" task_is 2 CANCELLED
    on head scancel --batch --signal=TERM "${array}_3" # as when the time limit is near
    log=$room/array-3.log show=$log
    await_slurm 60 "$what" says 'start 1 on'
    release
    for id in "${array}_1" "${array}_3"; do
        await_slurm 60 "$what" is_over
        cmp -s "$room/array-${id#*_}.out" "$room/bank" || fail "$what: task ${id#*_} has another answer"
    done
    expect_no_text "$room/array-1.log" 'start 1 on' "$what"
    expect_no_text "$room/array-2.log" 'start 1 on' "$what"
    task_is 2 CANCELLED || fail "$what: the cancelled one is $(state_of "${array}_2")"
    took "$what"
}

beside array
