# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# The test cluster has the settings of a real site, on which the other topics rely.

site_limits() {
    has_cgroups || return 0
    begin_case "the cluster limits a job's memory and devices"
    log=$work/log show=$log
    cat >"$work/job.sh" <<'SCRIPT'
#!/bin/bash
for gpu in "$1"/gpu*; do cat "$gpu" 2>&1 | sed 's/.*: //'; done | sort
head -c 200M /dev/zero | tail -c 200M >/dev/null
echo "status $?"
SCRIPT
    user sbatch --quiet --wait --output=log --error=errors --mem=64 --gres=gpu:1 job.sh "$room/dev"
    expect_log "No such device or address" "Operation not permitted" "status 137"
    took "$what"
}

site_processors() {
    begin_case "the cluster has two kinds of processor"
    log=$work/log show=$log
    printf '#!/bin/sh\necho waiting\nuntil [ -L %s ]; do sleep 0.5; done\necho after\n' "$work.gate" >"$work/job.sh"
    id=$(user sbatch --parsable -p kinds -C new -o log --wrap 'cairn --dir run sh job.sh')
    await_slurm 60 "$what" says waiting || return
    user cairn stop run >/dev/null || fail "$what: it does not stop"
    await_slurm 60 "$what" is_over
    let_job_pass
    user sbatch --quiet --wait -p kinds -C old -o log --wrap 'cairn --dir run sh job.sh'
    expect_text "$log" 'lacks features that the program may use: rdtscp;' "$what"
    took "$what"
}

beside site_limits
! can_mock_processors || beside site_processors
