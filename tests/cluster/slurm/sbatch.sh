# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch`, by a user who is not root: what it takes and prints, and jobs that are requeued.

like_sbatch() {
    begin_case "like sbatch"
    printf '#!/bin/bash -l\n#SBATCH -J "my job" --parsable -N1 # a comment\n%s\n' \
        'shopt -q login_shell && echo "$SLURM_JOB_NAME|$1|$2|$PWD|$(greet)"; exit 85' >"$work/login.sh"
    mkdir "$work/elsewhere" && user_directory "$work"
    id=$(user env 'BASH_FUNC_greet%%=() { echo hello; }' cairn sbatch -WD elsewhere login.sh 'a b' --wait)
    [ $? -eq 85 ] || fail "$what: --wait has another status than the script"
    log=$work/elsewhere/slurm-$id.out
    expect_log "my job|a b|--wait|$work/elsewhere|hello"
    [ "$(job_field ExitCode) $(job_field Restarts)" = "85:0 0" ] || fail "$what: the script's own status 85"

    echo "of an earlier job" >"$work/log" && user_directory "$work"
    log=$work/log
    user env UNWANTED=1 cairn sbatch --wait --export=NONE -o log --wrap 'echo "$SLURM_JOB_NAME$UNWANTED"; ls' \
        >"$work/.said" || fail "$what: --wrap"
    expect_text "$work/.said" '^Submitted batch job [0-9]+$' "$what"
    expect_log wrap elsewhere log login.sh
    id=$(sed 's/.* //' "$work/.said")
    [ "$(du -sk "$work/.cairn/$id" | cut -f 1)" -lt 200 ] || fail "$what: DIR stays large: $(ls "$work/.cairn/$id")"
    as_cluster_user / cairn status "$id" | grep -q finished || fail "$what: status by the job's id"
    # The id alone leads to DIR, without Slurm's record of the job.
    as_cluster_user / env SLURM_CLUSTER_NAME=cairns PATH=/nonexistent "$user_cairn" list "$id" &>/dev/null ||
        fail "$what: a job that Slurm does not know"
    mkdir -p "$work.shadow/$id"
    as_cluster_user "$work.shadow" cairn status "$id" 2>&1 | grep -q finished && fail "$what: a directory does not win"

    printf '#!/usr/bin/env python3\nimport os\nprint(os.environ["SLURM_JOB_NAME"])\n' |
        user env SBATCH_WAIT=1 SBATCH_OPEN_MODE=append cairn sbatch -Qo log >"$work/.said"
    expect_log wrap elsewhere log login.sh sbatch
    [ ! -s "$work/.said" ] || fail "$what: --quiet"

    user cairn sbatch --test-only --wrap true 2>&1 | grep -q '^sbatch: Job [0-9]* to start at' ||
        fail "$what: --test-only"
    user cairn sbatch --partition=none --wrap true 2>"$work/.said"
    [ $? -eq 1 ] && grep -q 'invalid partition' "$work/.said" || fail "$what: an error of sbatch"
    user cairn sbatch -N1 : -N1 login.sh 2>&1 | grep -q heterogeneous || fail "$what: a heterogeneous job"
    user cairn sbatch --test-only --wrap 'ssh moss true' 2>&1 | grep -q 'warning: line 4 .ssh' ||
        fail "$what: a warning"
    took "$what"
}

# The job script of the guide. In the place of its program, one waits until the gate is opened.
write_script_of_guide() {
    sed -n '/^```sh file=job.sh$/,/^```$/{/^```/!p}' "$top/docs/guide/cluster.md" >"$work/job.sh"
    printf '%s\n' '#!/bin/sh' '[ "$OMPI_COMM_WORLD_RANK" = 0 ] || exit 0' 'echo point >"$1"; echo waiting' \
        "until [ -L $work.gate ]; do sleep 0.5; done" 'echo point >>"$1"; echo step done' >"$work/nbody"
    chmod 755 "$work/nbody"
}

requeued_script() {
    begin_case "the guide's script is requeued, cancelled and resumed"
    write_script_of_guide
    submit_script --hold --time=60 --open-mode=truncate job.sh
    user cairn status "$id" | grep -q "job $id is PENDING" || fail "$what: the status of a pending job"
    on head scontrol release "$id"
    await_slurm 60 "$what" says waiting || return
    [ "$(job_field JobName)" = job.sh ] || fail "$what: its name is $(job_field JobName)"
    echo 'exit 1' >"$work/job.sh"
    near_time_limit
    await_start 1 || return
    on head scontrol requeue "$id"
    await_start 2 || return
    on head scancel "$id"
    await_slurm 60 "$what" is_over
    [ "$(state_of "$id")" = CANCELLED ] || fail "$what: it is $(state_of "$id")"
    expect_text "$log" "cairn sbatch --resume $id" "$what"
    local first=$id
    id=$(user cairn sbatch --parsable --resume "$first") || fail "$what: --resume"
    user cairn sbatch --resume "$first" 2>&1 | grep -q "job $id of this run is still" || fail "$what: resumed twice"
    let_job_pass
    expect_end COMPLETED
    sed -i '/cancelled. To resume/d; /CANCELLED AT [^ ]* \*\*\*/d' "$log"
    expect_log starting waiting "step done" "the orbit has 2 points"
    took "$what"
}

# Slurm ends the job within 30 s after its limit, unless it has stopped by itself.
short_limit() {
    begin_case "a limit of one minute, before which the user's signal is withheld"
    write_gated_script '#SBATCH -N1 -n2 --time=1 --signal=B:USR1@20' 'trap "echo trapped" USR1'
    sed -i 's/^mpirun.*/& \& until wait $!; do :; done/' "$work/job.sh"
    submit_script job.sh
    await_slurm 100 "$what" noted 'start 1 on' || return
    noted 'the time limit is near' || fail "$what: it has not stopped by itself"
    job_field Comment | grep -q '^cairn:' || fail "$what: the queue shows no comment"
    let_job_pass
    expect_end COMPLETED
    expect_log before waiting "step done" after
    took "$what"
}

signal_to_steps() {
    begin_case "the user's signal for the steps"
    printf '%s\n' '#!/bin/bash' '#SBATCH -N1 --time=10 --signal=USR1@60' '#CAIRN --total-time 1m' \
        "mpirun -n 1 bash -c 'trap \"echo signalled; exit 0\" USR1; sleep 1000 & wait'" 'echo after' \
        'cairn sbatch -Q -o follower --wrap "echo submitted by the script"' >"$work/job.sh"
    submit_script job.sh
    expect_end COMPLETED
    expect_log signalled after
    await_slurm 60 "$what" grep -q 'submitted by the script' "$work/follower"
    took "$what"
}

given_dir() {
    begin_case "a DIR that is given"
    printf '#!/bin/sh\n#CAIRN --dir run\nmpirun -n 1 echo "$1"; exit "$2"\n' >"$work/job.sh"
    log=$work/log show=$log
    local submit=(user cairn sbatch --quiet --wait --output=log --open-mode=append)
    "${submit[@]}" --cairn-interval=x job.sh 2>&1 | grep -q 'interval x: must be' || fail "$what: a wrong option"
    user cairn sbatch --resume 99999 2>&1 | grep -q 'neither a directory nor a job' || fail "$what: an unknown job"
    "${submit[@]}" job.sh first 0 || fail "$what: the first run"
    "${submit[@]}" job.sh second 3
    [ $? -eq 3 ] || fail "$what: a run after a finished one"
    "${submit[@]}" job.sh third 0 2>&1 | grep -q 'holds an unfinished run' || fail "$what: it is not refused"
    "${submit[@]}" --cairn-start-over job.sh fourth 0 || fail "$what: --cairn-start-over"
    expect_log first second fourth
    took "$what"
}

no_progress() {
    begin_case "a job that saves no work"
    # A process with a listening socket cannot be saved.
    printf '#!/usr/bin/env python3\nimport socket, time\ns = socket.create_server(("127.0.0.1", 0))\n%s\n' \
        'print("listening", flush=True); time.sleep(1000)' >"$work/job.sh"
    submit_script --no-requeue --cairn-interval off --cairn-grace=0 job.sh
    local start
    for start in 0 1 2 3 4; do
        await_start "$start" && near_time_limit || return
    done
    await_slurm 60 "$what" says 'the last 5 starts have saved no work'
    took "$what"
}

beside short_limit
beside signal_to_steps
beside like_sbatch
beside requeued_script
beside given_dir
beside no_progress
