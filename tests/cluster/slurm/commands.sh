# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh
# Slurm's own commands in a job script take effect once, although the job is requeued.

own_commands() {
    begin_case "a script submits jobs and is requeued"
    cat >"$work/job.sh" <<EOF
#!/bin/bash
#SBATCH -N1
printf '1\n2\n' | while read -r _; do sbatch -Q --hold -J "after-\$SLURM_JOB_ID" --wrap true; done
printf '#!/bin/sh\n' | sbatch -Q --hold -J "after-\$SLURM_JOB_ID"
echo submitted
until [ -L $work.gate ]; do sleep 0.5; done
squeue -h -n "after-\$SLURM_JOB_ID" | wc -l
scancel -n "after-\$SLURM_JOB_ID"
EOF
    submit_script job.sh
    await_slurm 60 "$what" says submitted || return
    on head scontrol requeue "$id"
    await_start 1 || return
    let_job_pass
    expect_end COMPLETED
    [ "$(job_field Restarts)" = 1 ] || fail "$what: $(job_field Restarts) restarts"
    sed -i '/CANCELLED AT/d' "$log"
    expect_log submitted 3
    took "$what"
}

beside own_commands
