# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh
# The tasks of docs/reference/running.md in batch jobs, with the commands typed on a login node.
# Each answer is that of one undisturbed run.

# at_login COMMAND [ARGUMENT...]: that command of cairn for the run.
at_login() {
    on head timeout "$patience" "$cairn" "$1" "$run_dir" "${@:2}"
}

status_has() {
    at_login status --json >"$room/status-$id"
    show=$room/status-$id expect_text "$room/status-$id" "$1" "$what"
}

# Slurm counts whole seconds, and a job obeys a request of the second in which it was submitted.
is_stop_past() {
    [ "$(date +%s)" -gt "$(stat -c %Y "$run_dir/stop")" ]
}

# resume NODES [OPTION...]: a new job, with an output of its own.
resume() {
    : >"$run_dir.out"
    CAIRN_RUN_OPTIONS='' submit resume --nodes="$1" -- "$run_dir" "${@:2}"
    dir=$run_dir answer=$run_dir.out
}

life() {
    local what="a run's life" first run_dir held=("${plate[@]}" --work 4001) host
    echo "- $what"
    on head "$jobs/heat" --size 60 --steps 250 >"$room/heat-250" 2>/dev/null
    CAIRN_GUARD=1m1s CAIRN_GRACE=1m30s CAIRN_RUN_OPTIONS="-n 3 --interval 1h --keep 1 --final-snapshot" \
        submit heat -- "${held[@]}"
    run_dir=$dir
    await_slurm 40 "$what" all_run || return
    first=$(at_login snapshot) || fail "$what: no snapshot"
    at_login keep "$first" >/dev/null || fail "$what: it cannot be kept"
    status_has '"state": "running"'

    what="a killed rank, and a stop"
    host=$(other_host)
    on "$host" kill -KILL "$(process_of "$host")"
    await_slurm 40 "$what" says "restarted from snapshot $first " || return
    at_login stop >/dev/null || fail "$what: it does not stop"
    await_slurm 20 "$what" is_over
    await_slurm 5 "$what" is_stop_past
    status_has '"state": "stopped"'
    status_has '"cause": ".*signal 9'
    at_login resume 2>"$room/refusal"
    expect_text "$room/refusal" "sbatch --ntasks=3 $top/slurm/resume.sbatch " "on the login node"

    what="going back in a smaller allocation, with a requeue"
    resume 2 --from "$first"
    await_slurm 40 "$what" says "restarted from snapshot $first .* of 3 ranks on 2" || return
    on head scancel --batch --signal=TERM "$id" # as when the time limit is near
    await_slurm 60 "$what" says 'start 1 on '
    ends_well "$what" "$room/heat"
    [ "$(grep -c "restarted from snapshot $first " "$log")" = 1 ] || fail "$what: it has gone back twice"
    status_has '"state": "finished"'

    what="a branch"
    CAIRN_RUN_OPTIONS="--from $run_dir/snapshots/$(printf %06d "$first")" submit heat -- --size 60 --steps 250
    ends_well "$what" "$room/heat-250"
    expect_text "$log" "restarted from snapshot $first " "$what"

    what="extending"
    resume 2 --from-finished -- "$jobs/heat" --size 60 --steps 250
    ends_well "$what" "$room/heat-250"
    expect_text "$log" 'restarted from snapshot [0-9]+ \(step (199|200),' "$what"
}

beside life
