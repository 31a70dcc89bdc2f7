# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# cairn_batch in a script with `set -euo pipefail`, a loop in one CAIRN_DIR, and serial steps.

# strict_script OPTIONS LINE...: submits it.
strict_script() {
    cp "$top/slurm/cairn.sh" "$work"
    printf '%s\n' '#!/bin/bash' "#SBATCH -N1 --requeue --open-mode=append $1" 'set -euo pipefail' '. ./cairn.sh' \
        'CAIRN_DIR=run' "${@:2}" >"$work/job.sh"
    id=$(user sbatch --parsable job.sh)
    log=$work/slurm-$id.out show=$log
}

strict_loop() {
    begin_case "a loop of cairn_batch under set -e"
    echo "n=\$(cat in); until [ \$n != 2 ] || [ -L $work.gate ]; do sleep 0.5; done; echo \$n" >"$work/program"
    strict_script '' 'for n in 1 2 3; do echo $n >in; cairn_batch --transparent sh program; done'
    dir=$work/run-2
    await_slurm 60 "$what" is_computing || return
    [ "$(as_cluster_user / cairn status "$id" | grep -c "$dir")" -gt 0 ] || fail "$what: status by the job's id"
    near_time_limit
    await_slurm 60 "$what" says 'start 1 on' || return
    let_job_pass
    expect_end COMPLETED
    [ "$(xargs <"$work/run.out")" = "1 2 3" ] || fail "$what: the calls have printed $(xargs <"$work/run.out")"
    took "$what"
}

serial_step() {
    begin_case "the time limit between two calls of cairn_batch"
    strict_script --time=1 'cairn_batch --transparent echo first' \
        '[ -n "${SLURM_RESTART_COUNT-}" ] || sleep 1000' 'cairn_batch --transparent echo second'
    await_slurm 150 "$what" says 'start 1 on' || return
    expect_end COMPLETED
    [ "$(xargs <"$work/run.out")" = "first second" ] || fail "$what: the calls have printed $(xargs <"$work/run.out")"
    took "$what"
}

beside serial_step
beside strict_loop
