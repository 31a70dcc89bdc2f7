# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch --no-requeue`: chains of jobs, their arrays, and the jobs that depend on them.

# dependent NAME DEPENDENCY [OPTION...]: a plain job that copies the logs as it finds them.
dependent() {
    user sbatch --parsable --output=/dev/null --dependency="$2" "${@:3}" --wrap "cat slurm-*.out >$1.tmp; mv $1.tmp $1"
}

# saw_end NAME COUNT: that job has run, and so many scripts had ended by then.
saw_end() {
    await_slurm 60 "$what" test -e "$work/$1" || return
    [ "$(grep -c '^after$' "$work/$1")" -eq "$2" ] || fail "$what: the job '$1' has run too early"
}

chained() {
    local first failure waiter
    begin_case "a chain and its dependents"
    write_gated_script '#SBATCH -N1 --no-requeue --hold --wait -J chained'
    user cairn sbatch --parsable job.sh >"$room/chained-id" &
    waiter=$!
    await_slurm 30 "$what" test -s "$room/chained-id" || return
    first=$(cat "$room/chained-id")
    id=$first dir=$work/.cairn/$first log=$work/slurm-$first.out show=$dir/log/slurm.log
    dependent ok "afterok:$first" >/dev/null
    dependent single singleton -J chained >/dev/null
    failure=$(dependent failure "afternotok:$first")
    on head scontrol release "$first"
    await_slurm 60 "$what" says waiting || return
    dependent any "afterany:$first" >/dev/null
    near_time_limit
    await_start 1 || return
    [ "$id" != "$first" ] || fail "$what: the job was requeued"
    user cairn sbatch --output=/dev/null -d "afterok:$first" --wrap 'cat slurm-*.out >l.tmp; mv l.tmp late' >/dev/null
    near_time_limit
    await_start 2 || return
    as_cluster_user / cairn snapshot "$id" >/dev/null || fail "$what: snapshot by the id of a later link"
    let_job_pass
    wait "$waiter" || fail "$what: --wait has ended with $?"
    expect_log before waiting "step done" after
    expect_end COMPLETED
    for name in ok any single late; do
        saw_end "$name" 1
    done
    [ ! -e "$work/failure" ] || fail "$what: afternotok has fired"
    on head scancel "$failure"
    [ "$(find "$work" -name 'slurm-*.out' | wc -l)" -eq 1 ] || fail "$what: there are several logs"
    took "$what"
}

requeue_is_forbidden() {
    begin_case "a site forbids the requeue"
    write_gated_script '#SBATCH -N1 --output=log-%j%%'
    submit_script job.sh
    log=$work/log-$id%
    dependent ok "afterok:$id" >/dev/null
    await_slurm 60 "$what" says waiting || return
    on head scontrol update JobId="$id" Requeue=0
    near_time_limit
    await_start 1 || return
    let_job_pass
    expect_end COMPLETED
    expect_log before waiting "step done" after
    await_slurm 60 "$what" test -e "$work/ok"
    took "$what"
}

has_no_job() {
    [ -z "$(on head squeue --noheader --name="$1")" ]
}

chain_is_ended() {
    begin_case "scancel and cairn stop end a chain"
    write_gated_script '#SBATCH -N1 --no-requeue -J ended'
    submit_script job.sh
    local first=$id
    dependent failure "afternotok:$id" >/dev/null
    await_start 0 || return
    on head scancel "$id"
    await_slurm 60 "$what" has_no_job ended
    saw_end failure 0
    id=$(user cairn sbatch --parsable --hold --resume "$first")
    user cairn stop "$id" >/dev/null || fail "$what: a pending job cannot be stopped"
    on head scontrol release "$id"
    await_slurm 60 "$what" has_no_job ended
    [ "$(job_field ExitCode)" = 85:0 ] || fail "$what: the stopped job has the status $(job_field ExitCode)"
    expect_text "$log" 'stopped by `cairn stop`. To resume' "$what"
    took "$what"
}

chained_array() {
    local array
    begin_case "an array of chains"
    write_gated_script '#SBATCH -N1 --no-requeue --array=1-2'
    submit_script --hold job.sh
    array=$id
    dependent ok "afterok:$array" >/dev/null
    user sbatch --output=/dev/null --array=1-2 --dependency="aftercorr:$array" \
        --wrap "cp slurm-${array}_\$SLURM_ARRAY_TASK_ID.out task\$SLURM_ARRAY_TASK_ID" >/dev/null
    user cairn status "${array}_2" | grep -q 'has not begun' || fail "$what: the status of a pending task"
    on head scontrol release "$array"
    for task in 1 2; do
        dir=$work/.cairn/$array/$task log=$work/slurm-${array}_$task.out show=$dir/log/slurm.log
        await_start 0 && await_slurm 60 "$what" says waiting && near_time_limit && await_start 1 || return
    done
    # The job that stands for the array has woken up, and has been replaced.
    await_slurm 60 "$what" is_gate_replaced "$array"
    [ "$(user cairn status "$array" | grep -c running)" -eq 2 ] || fail "$what: the status of all tasks"
    user cairn stop "$array" 2>&1 | grep -q 'name one task' || fail "$what: stop takes the whole array"
    let_job_pass
    saw_end ok 2
    for task in 1 2; do
        log=$work/slurm-${array}_$task.out
        expect_log before waiting "step done" after
        await_slurm 60 "$what" cmp "$log" "$work/task$task"
    done
    took "$what"
}

is_gate_replaced() {
    on head squeue --noheader --states=FAILED --name="cairn-array-$1" | grep -q .
}

beside chained
beside chained_array
beside chain_is_ended
beside requeue_is_forbidden
