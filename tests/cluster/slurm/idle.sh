# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# Jobs with --no-kill that would idle in their allocations after the loss of a node. They need the
# cluster for themselves.

together

has_guards() {
    on "${rough[1]}" pgrep -f "slurm-job guard $id " && on "${rough[2]}" pgrep -f "slurm-job guard $id "
}

# The node of the first guard is lost together with that of the script.
guard_is_lost() {
    begin_case "a guard's node is lost together with the batch node"
    printf '%s\n' '#!/bin/bash' 'echo waiting' 'until [ -L gate ]; do sleep 0.5; done' 'echo after' >"$work/job.sh"
    submit_script -p all -N3 --ntasks-per-node=1 --no-kill job.sh
    await_slurm 60 "$what" says waiting && await_slurm 60 "$what" has_guards || return
    user cairn snapshot "$id" >/dev/null || fail "$what: cairn snapshot"
    touch "$work.guarded"
    await_slurm 120 "$what" noted "${rough[0]}, the node of the batch script, is lost; requeueing" &&
        await_start 1 || return
    [ "$(grep -c 'is lost; requeueing' "$dir/log/slurm.log")" = 1 ] || fail "$what: several guards have acted"
    ln -s open "$work/gate"
    expect_end COMPLETED
    expect_log waiting after
    took "$what"
}

has_begun() {
    [ "$(find "$work" -maxdepth 1 -name 'begun-?' | wc -l)" -ge "$1" ]
}

has_two_nodes() {
    [ "$(job_field NumNodes)" = 2 ]
}

# Slurm 22.05 never frees the cores of the steps that run while their job loses a node.
steps_wait() {
    begin_case "steps wait for cores when a node is lost"
    cat >"$work/job.sh" <<'SCRIPT'
#!/bin/bash
for case in 1 2 3 4 5; do
    srun -N1 -n1 --exact sh -c "touch begun-$case; until [ -L gate ]; do sleep 0.5; done; echo ended $case" &
done
wait
SCRIPT
    submit_script -p mixed -N3 --ntasks-per-node=1 --no-kill job.sh
    await_slurm 80 "$what" has_begun 3 || return
    user cairn snapshot "$id" >/dev/null || fail "$what: cairn snapshot"
    touch "$work.guarded"
    await_slurm 90 "$what" has_two_nodes || return
    ln -s open "$work/gate"
    expect_end COMPLETED
    is_restarted 0 || fail "$what: the job was requeued"
    [ "$(grep '^ended' "$log" | sort | xargs)" = "$(echo ended\ {1..5})" ] || show=$log fail "$what: its output"
    took "$what"
}

# A job step that is not Cairn's has the only core of each node, in an allocation that is whole.
step_waits_its_turn() {
    begin_case "a step waits for another job step"
    printf '%s\n' '#!/bin/bash' 'echo waiting' 'until [ -L taken ]; do sleep 0.5; done' 'srun test -L freed' \
        >"$work/job.sh"
    CAIRN_LOG=steps submit_script -w "${names[0]},${names[1]}" -N2 --ntasks-per-node=1 job.sh
    await_slurm 60 "$what" says waiting || return
    user srun --jobid="$id" -N2 -n2 sh -c 'ln -sfn open taken; until [ -L freed ]; do sleep 0.5; done' &
    await_slurm 90 "$what" has_asked_about_idleness
    ln -s open "$work/freed"
    expect_end COMPLETED
    expect_no_text "$log" 'cairn' "$what"
    took "$what"
}

has_asked_about_idleness() {
    grep -rq 'step 1 and all others wait.* is whole' "$dir/log/debug"
}

are_guarded() {
    [ "$(find "$room" -maxdepth 1 -name 'case-*.guarded' | wc -l)" -eq 2 ]
}

what="idle allocations"
on head scontrol create PartitionName=mixed Nodes="${names[1]},${names[2]},${rough[2]}"
on head scontrol create PartitionName=all Nodes="$(IFS=, && echo "${names[*]},${rough[*]}")"
on head scontrol update NodeName="$(IFS=, && echo "${names[*]}")" Weight=2 # the lightest nodes are chosen first
beside guard_is_lost
beside steps_wait
beside step_waits_its_turn
await_slurm 100 "$what" are_guarded
power_off "${rough[0]}"
power_off "${rough[2]}"
together
on head scontrol delete PartitionName=mixed
on head scontrol delete PartitionName=all
on head scontrol update NodeName="$(IFS=, && echo "${names[*]}")" Weight=1
for name in "${rough[0]}" "${rough[2]}"; do
    power_on "$name"
    await_slurm 20 "$what" node_is "$name" idle || { on head sinfo -R; on head sinfo -N; on head squeue; }
done
