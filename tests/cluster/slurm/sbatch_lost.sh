# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch` loses its allocation: by a preemption, and with a node. These jobs need the cluster
# for themselves.

together

# disturbed NAME OPTION...: the job runs, and continues once it has been disturbed.
disturbed() {
    begin_case "$1"
    write_gated_script
    submit_script --ntasks-per-node=1 "${@:2}" job.sh
    local first=$id
    await_slurm 60 "$what" says waiting || return
    user sbatch --output=copy.log --dependency="afterok:$first" --wrap 'cp slurm-*.out copy' >/dev/null
    touch "$work.ready"
    await_start 1 || return
    let_job_pass
    expect_end COMPLETED
    expect_log before waiting "step done" after
    await_slurm 60 "$what" cmp "$log" "$work/copy" || { ls -l "$work" && cat "$work/copy.log"; }
    took "$what"
}

# staged NAME OPTION...: a finished step has left a file on each host, and the second host is lost.
# The next step must wait for a whole allocation.
staged() {
    begin_case "$1"
    cat >"$work/job.sh" <<EOF
#!/bin/bash
srun bash -c 'mkdir /tmp/parts-${work##*-} && echo part \$SLURM_PROCID >/tmp/parts-${work##*-}/\$SLURM_PROCID'
echo waiting
until [ -L $room/lost ]; do sleep 0.5; done
srun bash -c 'cat /tmp/parts-${work##*-}/*' | sort
EOF
    submit_script -p mixed -N2 --ntasks-per-node=1 "${@:2}" job.sh
    await_slurm 60 "$what" says waiting || return
    touch "$work.ready"
    expect_end COMPLETED
    expect_log waiting "part 0" "part 1"
    [ $# = 1 ] || "$cairn" status "$dir" | grep -q "host ${rough[0]} was lost" || fail "$what: its status has no loss"
    took "$what"
}

# A job step from outside stands for one that Slurm fails to end after the loss of a host.
stale_step() {
    begin_case "a job step keeps its cores after a node is lost"
    cat >"$work/job.sh" <<EOF
#!/bin/bash
echo waiting
until [ -L $work/blocked ]; do sleep 0.5; done
srun true
EOF
    submit_script -p mixed -N2 --ntasks-per-node=1 --no-kill job.sh
    await_slurm 60 "$what" says waiting || return
    touch "$work.ready"
    await_slurm 160 "$what" has_only_first_node || return
    user srun --jobid="$id" -N1 -n1 sh -c 'ln -s open blocked; exec sleep infinity' >/dev/null 2>&1 &
    expect_end COMPLETED
    took "$what"
}

has_only_first_node() {
    [ "$(on head squeue --noheader --jobs="$id" --format=%N)" = "${names[1]}" ]
}

are_ready() {
    [ "$(find "$room" -maxdepth 1 -name 'case-*.ready' | wc -l)" -eq "$1" ]
}

most=9
# The lightest node is chosen first, and as the first of a job's nodes it runs the batch script.
on head scontrol update NodeName="${rough[1]},${rough[2]}" Weight=2
beside disturbed "preempted and requeued" -N1 -w "${names[0]}"
beside disturbed "preempted and cancelled" -p spare
beside disturbed "the batch node is lost" -p rough -N1
beside disturbed "the only node of a chain is lost" -p rough -N1 --no-requeue
beside disturbed "the batch node is lost, with --no-kill" -p rough -N2 --no-kill
beside disturbed "the batch node of a chain is lost, with --no-kill" -p rough -N2 --no-kill --no-requeue
on head scontrol create PartitionName=mixed Nodes="${names[1]},${rough[0]},${rough[1]}"
beside staged "a node with temporary files is lost"
beside staged "a node with temporary files is lost, with --no-kill" --no-kill
beside stale_step
what="lost allocations"
await_slurm 100 "$what" are_ready 9
on head sbatch --output=/dev/null --partition=urgent --exclusive -w "${names[0]}" --wrap true >/dev/null
power_off "${rough[0]}"
ln -s open "$room/lost"
together
on head scontrol delete PartitionName=mixed
on head scontrol update NodeName="${rough[1]},${rough[2]}" Weight=1
power_on "${rough[0]}"
await_slurm 60 "$what" node_is "${rough[0]}" idle
