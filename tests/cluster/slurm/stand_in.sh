# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# An sbatch in PATH that leads to Cairn, for the calls that jobs make.

stand_in_nested() {
    local PATH=$stand_in:$PATH
    begin_case "a job submits others by Cairn's sbatch, and waits for one through a requeue"
    write_gated_script
    cat >"$work/outer.sh" <<'SCRIPT'
#!/bin/bash
#SBATCH --no-requeue
[ $# = 0 ] || exit 0
printf '#!/bin/sh\nexit 3\n' | sbatch --parsable --wait >piped
echo "status $?"
sbatch --quiet --wait -o inner.log job.sh
echo "status $?"
sbatch --parsable "$0" last >own
SCRIPT
    id=$(user sbatch --parsable --cairn-interval=7m outer.sh)
    dir=$work/.cairn/$id log=$work/slurm-$id.out show=$log
    [ "$(job_field Command)" = "$work/outer.sh" ] || fail "$what: its Command is $(job_field Command)"
    await_slurm 90 "$what" grep -q waiting "$work/inner.log" || return
    on head scontrol requeue "$id"
    await_start 1 || return
    let_job_pass
    expect_end COMPLETED
    expect_log "status 3" "status 0"
    id=$(cat "$work/own")
    expect_end COMPLETED
    [ "$(job_field Requeue)" = 1 ] || fail "$what: its own script would not keep its id"
    expect_text "$work/.cairn/$id/batch/submission" '^option=interval=7m' "$what"
    [ "$(find "$work/.cairn" -name slurm_script | wc -l)" = 4 ] || fail "$what: the runs are $(ls "$work/.cairn")"
    took "$what"
}

stand_in_chain() {
    begin_case "a chain with a user's wrapper and Cairn's sbatch in PATH"
    local PATH=$work/bin:$stand_in:$PATH
    mkdir "$work/bin"
    printf '#!/bin/sh\nexec cairn sbatch --no-requeue --cairn-interval=7m "$@"\n' >"$work/bin/sbatch"
    chmod 755 "$work/bin" "$work/bin/sbatch"
    write_gated_script 'env | grep ^cairn_'
    id=$(user sbatch --parsable job.sh)
    dir=$work/.cairn/$id log=$work/slurm-$id.out show=$dir/log/slurm.log
    await_slurm 60 "$what" says waiting || return
    near_time_limit
    await_start 1 || return
    [ "$id" != "${dir##*/}" ] || fail "$what: it is no chain"
    [ "$(job_field Command)" = "$work/job.sh" ] || fail "$what: its Command is $(job_field Command)"
    let_job_pass
    expect_end COMPLETED
    expect_log before waiting "step done" after
    took "$what"
}

stand_in=$("$user_cairn" sbatch --print-path)
beside stand_in_nested
beside stand_in_chain
