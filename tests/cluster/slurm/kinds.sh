# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch` in a partition with two kinds of processor. The cases close nodes to steer a job,
# so they need the cluster for themselves.

# set_nodes STATE NODE...
set_nodes() {
    local state=$1 IFS=,
    shift
    on head scontrol update NodeName="$*" State="$state" Reason=test
}

# land_on_older NODE...: the next start gets none of these nodes. Afterwards they are open again.
land_on_older() {
    await_slurm 60 "$what" says waiting || return
    set_nodes DRAIN "$@"
    near_time_limit
    await_slurm 90 "$what" noted 'the next start excludes|the run ends'
    set_nodes RESUME "$@"
}

# comes_back NODES: the third start runs, and excludes these. Only the first may have been idle.
comes_back() {
    await_start 2 || return
    noted 'cannot resume the run, which has last worked on .*: .* rdtscp' || fail "$what: the cause is not noted"
    grep -qx 'idle=[01]' "$dir/batch/state" || fail "$what: the start counts as idle"
    [ "$(on head scontrol show hostnames "$(job_field ExcNodeList)" | sort -u | xargs)" = "$1" ] ||
        fail "$what: the job excludes $(job_field ExcNodeList)"
}

ends_as_usual() {
    let_job_pass
    expect_end COMPLETED
    sed -i '/warning: check of the kernel/d' "$log" # the mounts of an older node prevent PID namespaces
    expect_log before waiting "step done" after
    took "$what"
}

kinds_requeue() {
    begin_case "a requeue onto an older processor"
    write_gated_script '#SBATCH -N1 -p kinds'
    set_nodes DRAIN "${older[@]}"
    submit_script job.sh
    await_slurm 60 "$what" says waiting || return
    set_nodes RESUME "${older[@]}"
    land_on_older "${names[@]}" || return
    comes_back "chalk flint" || return
    ends_as_usual
}

kinds_chain() {
    begin_case "a chain whose step gets an older processor"
    write_gated_script '#SBATCH -N2 -p kinds --no-requeue -C "new|old" --batch=new --exclude=moss'
    sed -i 's/-n 1 /-n 2 /; s,echo waiting,[ $OMPI_COMM_WORLD_RANK = 0 ] || exec >/dev/null; &,' "$work/job.sh"
    set_nodes DRAIN "${older[@]}"
    submit_script job.sh
    await_slurm 60 "$what" says waiting || return
    set_nodes RESUME "${older[@]}"
    land_on_older stone || return
    comes_back "chalk flint moss" || return
    on stone sh -c 'test -d /tmp/cairn-mpi-user-*' || fail "$what: the step's carrier has its files in TMPDIR"
    near_time_limit
    await_start 3 && { [[ $(job_field ExcNodeList) == *flint* ]] || fail "$what: a later job may get the older nodes"; }
    ends_as_usual
}

kinds_none() {
    begin_case "no node of the job can resume the run"
    write_gated_script '#SBATCH -N1 -p kinds -C new'
    submit_script job.sh
    await_slurm 60 "$what" says waiting || return
    user cairn stop "$id" >/dev/null || fail "$what: it does not stop"
    expect_end FAILED
    local first=$id
    id=$(user cairn sbatch --parsable --resume "$first" -C old --exclude=stone,cairn,moss)
    expect_end FAILED
    [ "$(job_field ExitCode)" = 66:0 ] || fail "$what: the status is $(job_field ExitCode)"
    expect_text "$log" 'cannot resume the run, which has last worked on .* rdtscp' "$what"
    expect_text "$log" 'no nodes that can resume the run.*--constraint.*cairn sbatch --resume' "$what"
    let_job_pass
    id=$(user cairn sbatch --parsable --resume "$first" -C new --exclude=flint)
    expect_end COMPLETED
    expect_text "$log" '^after$' "$what"
    took "$what"
}

can_mock_processors || return 0
together
for name in kinds_requeue kinds_chain kinds_none; do
    beside "$name"
    together
done
