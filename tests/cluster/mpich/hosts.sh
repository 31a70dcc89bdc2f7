# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # inner shells; the variables are ../mpich.sh's
# Cairn on MPICH across hosts: those of a hostfile, and those of a real Slurm (../hosts.sh).

expect_hosts() {
    [ "$(rank_hosts)" = "$1" ] || fail "$what: the ranks are on $(rank_hosts) instead of $1"
}

# has_keepalive NAME...: a connection of each of these programs of the run has it.
has_keepalive() {
    local name ids
    ids=$(below "$pid" | paste -s -d '|')
    for name; do
        ss -tonp | grep keepalive | grep -Eq "\"$name\",pid=($ids)," || return
    done
}

# The agent needs root, and fails like ssh for a host that is down.
two_hosts() {
    local as_user=(env -C "$work" "TEST_OWNER=$room") proxy
    local -x UCX_TLS=self,tcp
    use_named_hosts
    sed -i 's|^shift$|shift; [ ! -e "${0%/*}/down-$host" ] \|\| exit 255|' "$room/agent"
    printf 'stone slots=2\nmoss slots=1\n' >"$room/hostfile"

    new_run "a host of the hostfile is lost"
    launch_heat -n 3 --hostfile "$room/hostfile"
    await_snapshot
    expect_hosts 'stone stone moss'
    await "keepalive at both ends of Hydra's connections" has_keepalive mpiexec.hydra hydra_pmi_proxy
    : >"$room/down-moss"
    proxy=$(ps -o ppid= -p "$(rank_pid "$dir" 2)" | xargs ps -o ppid= -p | xargs)
    must_kill "$proxy"
    await_text "$err" 'host moss was lost; restart 1 of 10, without the hosts that were lost'
    await "the relaunch" ranks_show "$dir" 3 'launch 1 .* host stone .*phase running'
    expect_heat
    expect_none_left "$what"

    new_run "a host that is down at the start is an error"
    expect_end 1 'mpirun could not start' -n 3 --hostfile "$room/hostfile" -- heat
    rm "$room/down-moss"

    new_run "the only rank of a host fails"
    expect_end 7 'rank 1 ended with exit status 7' --hostfile "$room/hostfile" --mpirun-args '-ppn 1' -- \
        "$tools/ring" 5 / exit
}

# The agent gives the other host none of the user's variables.
environments() {
    local as_user=(env -C "$work" "TEST_OWNER=$room" "UCX_TLS=self,tcp") hydra list
    build_job mpicc of_openmpi
    printf '#!/bin/sh\nwhile [ "${1#-}" != "$1" ]; do shift; done; shift\n%s\n' \
        'exec env -i PATH="$PATH" UCX_TLS=self,tcp sh -c "$*"' >"$room/ssh" && chmod +x "$room/ssh"
    hydra="-launcher ssh -launcher-exec $room/ssh -localhost 127.0.0.1 -hosts 127.0.0.1,127.0.0.2"
    export_variables
    for list in -genvall -genvnone '-genvlist MY_ODD'; do
        new_run "the environment and a profiler, with $list"
        # shellcheck disable=SC2086 # they are several words
        run "${as_user[@]}" mpiexec.mpich $hydra $list -n 2 "$room/bin/of_openmpi"
        variables_in "$work" >"$room/expected"
        fresh
        run_transparent -n 2 --mpirun-args "$hydra $list -genv LD_PRELOAD $room/of_openmpi.so" -- \
            "$room/bin/of_openmpi" /
        expect_code 0 "$what"
        expect_variables "$what" "$work" "$room/expected"
        expect_profiled "$what" "$work" "$out"
    done
    unset "${!MY_@}" DISPLAY
}

# submit COMMAND...: a job of two nodes, whose streams are $out and $err.
submit() {
    out=$work/out err=$work/err show=$work/err
    rm -f "$out" "$err" "$room/let-go"
    id=$(as_cluster_user "$work" sbatch --parsable --nodes=2 --ntasks-per-node=1 --output=out --error=err \
        --wrap "exec ${*@Q}") || give_up "sbatch"
}

submit_heat() {
    submit env LINGER=1001 LINGER_TIMES=100 "LINGER_UNTIL=$room/let-go" "LD_PRELOAD=$tools/preload_linger.so" \
        "$cairn" run --grace 25 --dir "$dir" "$@" -- heat "${plate[@]}" --work 1001
}

kill_rank_1() {
    on "$(heartbeats "$dir" 1 | sed -n 's/.* host \([a-z]*\) .*/\1/p')" kill -KILL "$(rank_pid "$dir" 1)"
}

has_ended() {
    [[ $(state_of "$id") =~ ^(COMPLETED|FAILED|CANCELLED|NODE_FAIL)$ ]]
}

await_job() {
    until_true "$limit" "$@" || give_up "$what: waited in vain for: $*"
}

expect_heat_of_job() {
    let_go
    await_job has_ended
    cmp -s "$out" "$room/heat" || fail "$what: another answer: $(head -n 3 "$out")"
    expect_text "$err" 'restarted from snapshot' "$what"
}

in_slurm() {
    local id host launcher names=(stone moss) rough=(fern)
    (require_cluster) || return 0
    unset TMPDIR HYDRA_LAUNCHER_EXEC
    export UCX_TLS=self,tcp # UCX takes the hosts for one, since they have one kernel
    cluster "${names[@]}" "${rough[@]}" || give_up "there is no cluster"
    for host in "${names[@]}"; do # where UCX looks for network devices
        on "$host" sh -ec 'mkdir /tmp/sys; mount -t sysfs sysfs /tmp/sys
            mount --rbind /sys/fs/cgroup /tmp/sys/fs/cgroup; mount --move /tmp/sys /sys'
    done

    for launcher in srun mpirun; do
        new_run "in Slurm with $launcher: a rank is killed, the job is cancelled, and another job resumes"
        submit_heat --launcher "$launcher" --interval 0.5
        await_job has_committed "$dir"
        [[ $(rank_hosts) =~ ^(stone moss|moss stone)$ ]] || fail "$what: the ranks are on $(rank_hosts)"
        kill_rank_1
        await_job grep -q 'restarted from snapshot' "$err"
        await_job ranks_show "$dir" 2 'launch 1 .*phase running'
        expect_text "$err" 'rank 1 was killed \(signal 9\); restart 1 of' "$what"
        on head scancel "$id"
        await_job has_ended
        expect_text "$err" 'stopped at snapshot' "$what"
        expect_no_text "$err" 'warning: .*last snapshot (was|may)' "$what"
        submit "$cairn" resume "$dir"
        expect_heat_of_job
        expect_text "$dir/log/mpirun.log" "^== launch 2.*(srun --mpi=pmi2|mpiexec.hydra -f) " "$what"

        new_run "in Slurm with $launcher: MPI_Abort is the job's own failure"
        submit "$cairn" run --launcher "$launcher" --dir "$dir" -- heat --size 0
        await_job has_ended
        expect_text "$err" 'exit status 3' "$what"
        expect_no_text "$err" 'restart 1' "$what"
    done

    new_run "--transparent under srun"
    submit "$cairn" run --transparent --launcher srun --interval 0.5 --dir "$dir" -- "$tools/steps" "${steps[@]:1}"
    touch "$gates"/{1,2}
    await_job grep -q '^phase 3:' "$out"
    await_job has_committed "$dir"
    kill_rank_1
    await_job grep -q 'restarted from snapshot' "$err"
    open_gates
    await_job has_ended
    diff "$room/reference.out" "$out" || fail "$what: the output differs"
}
