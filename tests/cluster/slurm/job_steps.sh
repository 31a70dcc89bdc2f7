# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# The ranks of an srun are inside its job step: they have its memory limit and its GPUs, and Slurm
# books them to it.

# run_both OPTION...: submits $work/job.sh with sbatch and with cairn sbatch. The outputs must
# agree.
run_both() {
    user sbatch --quiet --wait --output=plain --error=/dev/null "$@" job.sh "$room/dev"
    submit_script --error=errors "$@" job.sh "$room/dev"
    await_slurm 120 "$what" is_over
    diff "$work/plain" "$log" >"$work/differences" || show=$work/differences fail "$what: the output differs"
}

step_devices() {
    has_cgroups || return 0
    begin_case "ranks have the GPUs and the control groups of their tasks"
    cat >"$work/job.sh" <<'SCRIPT'
#!/bin/bash
tell='echo "$SLURM_PROCID with $CUDA_VISIBLE_DEVICES:" $(cat "$0"/gpu* 2>&1 | sed "s/.*: //")'
srun --gpus-per-task=1 sh -c "$tell" "$1" | sort
# Which of its numbers names a task's group depends on the version of Slurm.
srun sh -c 'grep -Ec ":memory:.*/step_$SLURM_STEP_ID/task_($SLURM_LOCALID|$SLURM_PROCID)\$" /proc/self/cgroup'
SCRIPT
    run_both --nodes=2 --ntasks-per-node=2 --gres=gpu:2
    expect_text "$log" '^3 with 0: Operation not permitted No such device' "$what"
    expect_no_text "$log" '^0$' "$what"
    expect_no_text "$work/errors" 'outside' "$what"
    expect_count "$work/errors" 'warning: the job asks for a GPU .* add --own-restart' 1
    took "$what"
}

step_in_container() {
    begin_case "the ranks of an srun have the variables of --container, which starts once around each"
    printf '%s\n' '#!/bin/sh' 'echo "[$INSIDE]"' "srun -n 2 sh -c 'echo \"[\$INSIDE]\"'" >"$work/job.sh"
    printf '%s\n' '#!/bin/sh' 'INSIDE=$INSIDE+ exec "$@"' >"$work/runtime" && chmod 755 "$work/runtime"
    submit_script --nodes=2 "--cairn-container=$work/runtime" job.sh
    expect_end COMPLETED
    expect_log '[]' '[+]' '[+]'
    took "$what"
}

step_memory() {
    has_cgroups || return 0
    begin_case "a step exceeds its --mem every time"
    cat >"$work/job.sh" <<'SCRIPT'
#!/bin/bash
srun -n1 --mem=100 dd if=/dev/zero of=/dev/null bs=300M count=1
echo "status $?"
srun -n1 --mem=100 echo "it fits"
SCRIPT
    run_both --nodes=1 --ntasks=1 --mem=1000
    expect_log "status 1" "it fits"
    expect_end COMPLETED
    expect_text "$work/errors" 'srun: error: rank 0 was killed for lack of memory' "$what"
    took "$what"
}

# is_booked STEP: sstat shows the 50 MB of the step's program.
is_booked() {
    [ "$(on head sstat --noheader --noconvert --format=MaxRSS --jobs "$id.$1" | tr -dc 0-9)" -gt 50000000 ]
}

step_is_cancelled() {
    begin_case "a step is booked, cancelled, and requeued"
    cat >"$work/job.sh" <<SCRIPT
#!/bin/bash
srun bash -c 'printf -v text %50000000s; echo waiting
    until [ -L $work.gate ]; do sleep 0.5; done; echo done'
SCRIPT
    submit_script --cairn-interval=off --nodes=1 --ntasks=1 job.sh
    await_slurm 60 "$what" says waiting || return
    await_slurm 60 "$what" is_booked 0
    on head scancel "$id.0"
    await_slurm 60 "$what" is_booked 1
    on head scontrol requeue "$id"
    await_start 1
    has_committed "$dir/steps/000001" || fail "$what: the step has had no last snapshot"
    let_job_pass
    expect_end COMPLETED
    expect_no_text "$log" 'warning' "$what"
    took "$what"
}

# The companions are tasks of another job step then, and have a connection to its plugin.
step_carried_by_srun() {
    has_cgroups || return 0
    begin_case "ranks are in their own job step with --launcher srun"
    cat >"$work/job.sh" <<'SCRIPT'
#!/bin/bash
srun sh -c 'grep -c ":memory:.*/step_$SLURM_STEP_ID/" /proc/self/cgroup'
SCRIPT
    submit_script --cairn-launcher=srun --nodes=2 --ntasks-per-node=1 job.sh
    expect_end COMPLETED
    expect_log 1 1
    took "$what"
}

# Slurm derives a code of the job from the statuses that sacct shows for its steps.
# step_is_accounted WHAT CALL: the call of srun fails.
step_is_accounted() {
    begin_case "Slurm has the name and the status of $1"
    cat >"$work/job.sh" <<SCRIPT
#!/bin/bash
tell='echo \$SLURM_JOB_NAME; squeue --noheader --steps=\$SLURM_JOB_ID.\$SLURM_STEP_ID --format=%j'
srun -J given sh -c "\$tell" | sort
$2 /bin/sh -c "\$tell; exit 3" | sort
SCRIPT
    run_both --nodes=2 --ntasks-per-node=1
    expect_count "$log" '^sh$' 2
    on head scontrol --details show job "$id" >"$work/shown"
    show=$work/shown expect_text "$work/shown" 'DerivedExitCode=3:0' "$what"
    took "$what"
}

step_fails() {
    step_is_accounted "a step" srun
}

joined_step_fails() {
    step_is_accounted "a joined step" 'CAIRN_JOIN=1 srun -N1 -n2 --ntasks-per-node=2 --overcommit -w $SLURMD_NODENAME'
}

# The task's prolog stands in for Slurm's plugin, and each host has a mocked Slingshot card.
step_has_network() {
    [ -f "$tools/mock_provider.so" ] || { left_out "this build has no mocked network cards" && return; }
    begin_case "ranks have the virtual network of their step"
    mkdir -p "$work"/{providers,sys/class/cxi/cxi0/device/net/hsn0}
    echo up >"$work/sys/class/cxi/cxi0/device/net/hsn0/operstate"
    cp "$tools/mock_provider.so" "$work/providers/libcxi-fi.so"
    printf '%s\n' '#!/bin/sh' 'echo "export SLINGSHOT_VNIS=10$SLURM_STEP_ID"' >"$work/prolog"
    printf '%s\n' '#!/bin/sh' 'srun --task-prolog="$PWD/prolog" true' 'echo without' 'srun true' >"$work/job.sh"
    chmod -R a+rX "$work" && chmod a+x "$work/prolog"
    unset FI_PROVIDER
    SYSFS_PATH=$work/sys FI_PROVIDER_PATH=$work/providers submit_script --nodes=2 --ntasks-per-node=1 job.sh
    expect_end COMPLETED
    show=$log expect_count "$log" 'step 2: warning: a fast network is not used.*ask your site for a default VNI' 1
    show=$log expect_no_text "$log" 'step 1: warning' "$what"
    took "$what"
}

beside step_has_network
beside step_fails
beside joined_step_fails
beside step_devices
beside step_carried_by_srun
beside step_in_container
beside step_memory
beside step_is_cancelled
