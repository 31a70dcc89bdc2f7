# shellcheck shell=bash disable=SC2034,SC2154
# Processes and daemons that are killed: the job goes on in the same allocation.

killed() {
    local by=$1 what="a process is killed${1:+, by srun}" victim
    echo "- $what"
    $by snapshot_of bank -- "${slow[@]}"
    victim=$(other_host)
    if [ -n "$by" ]; then # nor does it matter to a job what becomes of slurmd
        on "$victim" pkill -KILL -x slurmd
        start_daemon "$victim"
    fi
    on "$victim" kill -KILL "$(process_of "$victim")"
    await_slurm 60 "$what" says 'rank [0-2] was killed \(signal 9\); restart [0-9]+ of'
    ends_well "$what"
    expect_text "$log" 'restarted from snapshot' "$what"
}

daemon_killed() {
    local victim
    echo "- mpirun's daemon on a host is killed"
    snapshot_of bank -- "${slow[@]}"
    victim=$(other_host)
    # shellcheck disable=SC2016
    on "$victim" bash -c 'kill -KILL "$(ps -o ppid= -p "$1")"' kill "$(process_of "$victim")"
    await_slurm 60 "a daemon is killed" says "host $victim was lost; restart 1 of"
    ends_well "a daemon is killed"
    expect_no_text "$dir/log/hosts-left" "$victim" "a daemon is killed"
}

beside killed by_srun
beside daemon_killed
