# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the other files
# The word array:ROUNDS of nfs_common.sh: the array of tests/cluster/array on the emulated hosts.
# They have no Slurm, so each task is a `cairn run`. A requeue stops it and resumes it on the next
# host. A lost host boots again at once, since the server keeps its lock on the summary until then.
# shellcheck source=tests/cluster/array/common.sh
. "$top/tests/cluster/array/common.sh"

in_array() {
    on_server "$1"
}

await_array() {
    local task deadline=$((SECONDS + 2 * limit * slowness))
    until "$@"; do
        for task in "${array_tasks[@]}"; do
            [ ! -s "${task_job[task]}.status" ] ||
                give_up "$what: task $task has ended early, with status $(<"${task_job[task]}.status")"
        done
        [ $SECONDS -lt $deadline ] || give_up "$what: in vain: $*"
        nap 3 # each look costs the server much time
    done
}

# start_task TASK HOST: emulated hosts take minutes if all tasks write a snapshot at once.
start_task() {
    local vm_job
    vm_submit "$2" "$vm_user" "cd /nfs/$runs && echo \$\$ >/tmp/task-$1 &&
        SLURM_ARRAY_JOB_ID=$runs SLURM_ARRAY_TASK_ID=$1 exec cairn run --transparent --script \
        --interval off --grace $((limit * slowness * 5)) --dir $array_runs/$1 -- \
        $shared/job.sh $array_gates $rounds nfs >>$1.out"
    task_job[$1]=$vm_job placed[$1]=$2
    messages+=("$vm_job.err")
}

# expect_task_status TASK STATUS
expect_task_status() {
    until_true "$limit" test -s "${task_job[$1]}.status" || give_up "$what: task $1 does not end"
    [ "$(<"${task_job[$1]}.status")" -eq "$2" ] ||
        give_up "$what: task $1 has ended with status $(<"${task_job[$1]}.status") instead of $2"
}

snapshot_task() {
    vm_on "${placed[$1]}" "cairn snapshot /nfs/$runs/$array_runs/$1" >"$room/snapshot" 2>&1 ||
        { cat "$room/snapshot" && false; }
}

kill_task() {
    vm_on "$2" "kill -KILL $3"
}

requeue_task() {
    vm_on "$2" "kill -TERM \$(</tmp/task-$1)"
}

lose_host() {
    vm_power_off "$1"
    lost_host=$1
}

restart_tasks() {
    local task next
    [ -z "$lost_host" ] || power_on "$lost_host"
    for task; do
        [ "${placed[task]}" = "$lost_host" ] || expect_task_status "$task" 85
        next=" ${hosts[*]} ${hosts[0]} " next=${next#* "${placed[task]}" }
        start_task "$task" "${next%% *}"
    done
    lost_host=
}

# run_plain_array DIRECTORY: on this machine, without Cairn.
run_plain_array() (
    umask 022
    rm -rf "$1" "$1.gates" && mkdir "$1" "$1.gates" && open_array_gates "$1.gates" "$rounds" && cd "$1" || exit
    export SLURM_ARRAY_JOB_ID=${room##*/}
    for task in "${array_tasks[@]}"; do
        SLURM_ARRAY_TASK_ID=$task "$array_job" "$1.gates" "$rounds" nfs >"$task.out" &
    done
    wait
    rmdir "/tmp/array-$SLURM_ARRAY_JOB_ID"
)

array_scenario() {
    local rounds=${case#*:} what="an array with seed=$seed" array_runs=.cairn array_gates=$gates array_pace=30
    local task task_job=() placed=() lost_host='' begun=$SECONDS
    echo "- $mount, ${#hosts[@]} hosts, seed $seed: $case"
    power_on "${hosts[@]}"
    vm_root server "date -s '+2 minutes' >/dev/null" || give_up "$what: the server's clock cannot be set ahead"
    rm -rf "$gates" && install -d -m 755 "$gates" && install -m 755 "$array_job" "$shared"
    vm_on "${hosts[0]}" "mkdir -p /nfs/$((++runs))/$array_runs"
    for task in "${array_tasks[@]}"; do
        start_task "$task" "${hosts[task % ${#hosts[@]}]}"
    done
    run_plain_array "$room/plain" || give_up "$what: the undisturbed array"
    disturb_array "$seed" "$rounds"
    for task in "${array_tasks[@]}"; do
        until_true "$limit" test -s "${task_job[$task]}.status"
        grep -qsx 88 "${task_job[$task]}.status" || expect_task_status "$task" 0 # the warnings say why
    done
    expect_undisturbed_array "$room/plain" "${messages[@]}"
    diff <(cd "$room/plain" && grep '' ./*.out) <(on_server "grep '' ./*.out") || fail "$what: the logs differ"
    show_messages
    echo "  $((SECONDS - begun)) s; processor time since the boots: $(vm_cost)"
}
