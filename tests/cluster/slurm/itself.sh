# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# Scripts that talk to Slurm about themselves. tests/mpi/script/script_itself.sh has the crashes.

has_line() {
    grep -qx -- "$1" "$work/$2"
}

is_held() {
    [ "$(job_field JobState) $(job_field Priority) $(job_field Restarts)" = "PENDING 0 $1" ]
}

legs_of_script() {
    begin_case "a script requeues itself, and is preempted too"
    cat >"$work/job.sh" <<EOF
#!/bin/bash
#SBATCH -N1 --open-mode=append -o log-%j-%N
echo "leg \${SLURM_RESTART_COUNT-none}"
case \${SLURM_RESTART_COUNT-0} in
0) trap 'scontrol requeue \$SLURM_JOB_ID' EXIT; exit 3 ;;
1) until [ -L $work.gate ]; do sleep 0.5; done
   srun sh -c 'echo "step \$SLURM_RESTART_COUNT"'
   trap 'echo ended; exit 1' TERM
   scontrol requeuehold \$SLURM_JOB_ID
   sleep 1000 & wait ;;
esac
EOF
    submit_script job.sh
    await_start 1 || return
    log=$(echo "$work"/log-*)
    await_slurm 60 "$what" says 'leg 1' || return
    local first
    first=$(batch_host)
    on head scontrol requeuehold "$id"
    await_slurm 60 "$what" is_held 2 || return
    on head scontrol update JobId="$id" ExcNodeList="$first"
    on head scontrol release "$id"
    await_start 2 || return
    let_job_pass
    await_slurm 60 "$what" is_held 3 || return
    on head scontrol release "$id"
    expect_end COMPLETED
    expect_log "leg none" "leg 1" "step 1" ended "leg 2"
    [ "$(echo "$work"/log-*)" = "$log" ] || fail "$what: its logs are $(echo "$work"/log-*)"
    took "$what"
}

# The last task has the array's id, by which Slurm requeues all tasks.
legs_of_array() {
    begin_case "the tasks of an array requeue themselves"
    cat >"$work/job.sh" <<'EOF'
#!/bin/bash
#SBATCH -N1 --array=1-2 -o log-%A_%a
echo "leg ${SLURM_RESTART_COUNT:-0}" | tee -a "legs-$SLURM_ARRAY_TASK_ID"
[ "${SLURM_RESTART_COUNT:-0}" = 0 ] || exit 0
[ "$SLURM_ARRAY_TASK_ID" = 1 ] || until grep -qs 'leg 1' legs-1; do sleep 0.5; done
scontrol requeue "$SLURM_JOB_ID"
sleep 1000
EOF
    id=$(user timeout $((120 * slowness)) cairn sbatch --parsable --wait job.sh) || fail "$what: status $?"
    local task
    for task in 1 2; do
        log=$work/legs-$task expect_log "leg 0" "leg 1"
        log=$work/log-${id}_$task expect_log "leg 1"
    done
    took "$what"
}

own_path() {
    begin_case "a script finds its path and its text, also in a chain"
    mkdir "$work/case"
    cat >"$work/case/job.sh" <<EOF
#!/bin/bash
#SBATCH -N1
echo "waiting\$(env | grep -i 'cairn.submit')"
until [ -L $work.gate ]; do sleep 0.5; done
scontrol write batch_script \$SLURM_JOB_ID - | cmp - \$0
scontrol update JobId=\$SLURM_JOB_ID JobName=renamed
cairn sbatch --parsable --hold case/job.sh a 'b c' >inner
sbatch -Q --dependency=afterok:\$SLURM_JOB_ID -o follower --wrap 'echo follows'
EOF
    local plain shown
    plain=$(user sbatch --parsable --hold case/job.sh a 'b c')
    shown=$(on head squeue -ho %o -j "$plain")
    on head scancel "$plain"
    [[ $shown == "$work/case/job.sh"* ]] || fail "$what: plain sbatch gives $shown"
    submit_script --no-requeue case/job.sh a 'b c'
    [ "$(on head squeue -ho %o -j "$id")" = "$shown" ] || fail "$what: Command is $(job_field Command)"
    await_slurm 60 "$what" says waiting || return
    near_time_limit
    await_start 1 || return
    [ "$(on head squeue -ho %o -j "$id")" = "$shown" ] || fail "$what: the successor has $(job_field Command)"
    let_job_pass
    expect_end COMPLETED
    expect_log waiting
    [ "$(job_field JobName)" = renamed ] || fail "$what: the script has not reached its present job"
    await_slurm 60 "$what" has_line follows follower
    id=$(<"$work/inner")
    [ "$(on head squeue -ho %o -j "$id")" = "$shown" ] || fail "$what: from a script, it is $(job_field Command)"
    on head scontrol write batch_script "$id" - | grep -q 'slurm-job run' || fail "$what: from a script, no wrapper"
    on head scancel "$id"

    # A site's wrapper of sbatch passes the library on, or drops it.
    mkdir "$work/site" && chmod 755 "$work/site"
    printf '#!/bin/sh\nexec env ${DROP-} %s "$@"\n' "$(user sh -c 'command -v sbatch')" >"$work/site/sbatch"
    printf '#!/bin/sh\nscontrol show job $SLURM_JOB_ID | grep Command=\n' >"$work/asks.sh"
    chmod 755 "$work/site/sbatch"
    id=$(user sh -c 'PATH=$PWD/site:$PATH cairn sbatch --parsable --hold asks.sh' 2>"$work/said")
    [ "$(job_field Command)" = "$work/asks.sh" ] || fail "$what: behind a wrapper, it is $(job_field Command)"
    expect_no_text "$work/said" Command "$what"
    on head scancel "$id"
    id=$(user sh -c 'DROP=-uLD_PRELOAD PATH=$PWD/site:$PATH cairn sbatch --parsable --hold asks.sh' 2>"$work/said")
    expect_text "$work/said" 'warning: the script asks Slurm for its Command' "$what"
    on head scancel "$id"
    took "$what"
}

# The stage ends while the driver is held. It rewrites what the driver has read, made and opened.
awaited_stage() {
    begin_case "sbatch --wait outlasts a requeue"
    printf '%s\n' '#!/bin/sh' '#SBATCH -N1 --wait -o /dev/null' 'echo began >>notes' \
        "until [ -L $work.gate ]; do sleep 0.5; done" 'echo new >state; echo new >made; exit 7' >"$work/stage.sh"
    cat >"$work/job.sh" <<'EOF'
#!/bin/bash
#SBATCH -N1
exec 3>>notes
cat state; echo old >made
sbatch -Q stage.sh; echo "status $?"
cat state made
sbatch -W -o /dev/null --parsable <<<$'#!/bin/sh\nexit 4' >id; echo "status $?"
echo end >&3
EOF
    echo old >"$work/state" && user_directory "$work"
    submit_script job.sh
    await_slurm 60 "$what" has_line began notes || return
    await_slurm 60 "$what" test -e "$dir/steps/000001/batch/awaited" || return
    on head scontrol requeuehold "$id"
    await_slurm 60 "$what" is_held 1 || return
    let_job_pass
    await_slurm 60 "$what" grep -qx status=7 "$dir/steps/000001/batch/awaited" # by the helper job
    on head scontrol release "$id"
    expect_end COMPLETED
    expect_log old "status 7" new new "status 4"
    log=$work/notes expect_log began end
    grep -rq "input file state has changed" "$dir/log" || fail "$what: DIR does not list the changed input"
    took "$what"
}

resubmitted() {
    begin_case "a script resubmits itself"
    cat >"$work/job.sh" <<EOF
#!/bin/bash
#SBATCH -N1
#CAIRN --dir runs/first
echo "round \$1" >>rounds
case \$1 in
1) sbatch -Q --dependency=afterok:\$SLURM_JOB_ID job.sh 2 ;;
2) sbatch --parsable \$0 3 >last ;;
3) echo waiting; until [ -L $work.gate ]; do sleep 0.5; done; echo done ;;
esac
EOF
    submit_script --cairn-keep=5 job.sh 1
    await_slurm 120 "$what" test -s "$work/last" || return
    id=$(<"$work/last")
    log=$work/slurm-$id.out
    await_slurm 60 "$what" says waiting || return
    dir=$(dirname "$(dirname "$(grep -lx "job=$id" "$work"/runs/*/batch/state)")")
    expect_text "$dir/batch/submission" '^option=keep=5$' "$what"
    near_time_limit
    await_start 1 || return
    let_job_pass
    expect_end COMPLETED
    expect_log waiting "done"
    log=$work/rounds expect_log "round "{1,2,3}
    took "$what"
}

beside legs_of_script
beside legs_of_array
beside own_path
beside awaited_stage
beside resubmitted
