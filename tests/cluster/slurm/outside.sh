# shellcheck shell=bash disable=SC2154
# Read by slurm.sh: a job that talks to a server outside itself. Slurm's own commands are no such talk.

calls_a_server() {
    begin_case "a requeue does not cut a connection unasked"
    on head setsid --fork python3 "$top/tests/mpi/connections/peers.py" server head:0 "$work.address" >/dev/null 2>&1
    await_slurm 60 "$what" test -s "$work.address" || return
    local server
    server=$(<"$work.address")
    cat >"$work/job.sh" <<EOF
#!/bin/bash
gate() { echo "gate \$1" && until [ -L "$work.\$1" ]; do sleep 0.2; done; }
srun -n 1 true && squeue >/dev/null && sinfo >/dev/null && scontrol show job "\$SLURM_JOB_ID" >/dev/null || exit
gate 1
exec 3<>/dev/tcp/${server/://} && echo hello >&3 && read -r <&3
gate 2
EOF
    submit_script --cairn-interval=off job.sh
    await_start 0 && await_slurm 60 "$what" says 'gate 1' || return
    [ -z "$(find "$dir" -name 'outside-[0-9]*')" ] || fail "$what: a command of Slurm counts as a conversation"
    ln -s open "$work.1"
    await_slurm 60 "$what" says 'gate 2' || return
    near_time_limit
    await_slurm 120 "$what" says "has had a connection to $server .* Add --close-connections" || return
    expect_end FAILED
    ln -s open "$work.2"
    id=$(user cairn sbatch --parsable --resume "$id" --close-connections) || fail "$what: it cannot be resumed"
    expect_end COMPLETED
    took "$what"
}

beside calls_a_server
