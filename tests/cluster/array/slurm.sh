# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the other files
# Arrays of `cairn sbatch` whose tasks share files. Read after slurm/common.sh.
# shellcheck source=tests/cluster/array/common.sh
. "$top/tests/cluster/array/common.sh"

# The array that loses nodes has these for itself.
array_nodes=(birch heath sedge)

in_array() {
    (cd "$work" && eval "$1")
}

await_array() {
    await_slurm 90 "$what" "$@"
}

snapshot_task() {
    user timeout "$patience" cairn snapshot "$array_runs/$1" >/dev/null
}

kill_task() {
    on "$2" kill -KILL "$3"
}

requeue_task() {
    on head scontrol requeue "${array}_$1"
}

# Slurm would take half a minute to notice the loss; slurm/sbatch_lost.sh waits for that.
lose_host() {
    power_off "$1"
    on "$1" rm -rf "/tmp/array-$array"
    on head scontrol update NodeName="$1" State=DOWN Reason=lost
    power_on "$1"
}

restart_tasks() {
    : # Slurm does
}

# submit_array OPTION... SCRIPT ARGUMENT...
submit_array() {
    array=$(user cairn sbatch --parsable --output=%a.out "$@") || fail "$what: cairn sbatch"
    array_runs=.cairn/$array
}

has_left_queue() {
    [ -z "$(on head squeue --noheader --jobs="$1")" ]
}

# expect_task TASK LINE...: it has ended with status 0. Its log has these lines, and no error.
expect_task() {
    id=${array}_$1 log=$work/$1.out show=$work/$array_runs/$1/log/slurm.log
    await_slurm 90 "$what" is_over
    if grep -q 'NOT EXACT' "$log"; then expect_end FAILED; else expect_end COMPLETED; fi
    grep -v -e '^slurmstepd.* CANCELLED AT ' "${array_warnings[@]}" "$log" |
        cmp -s - <(printf '%s\n' "${@:2}") || show=$log fail "$what: the log of task $1"
}

# random_array SEED ROUNDS
random_array() {
    local began=$SECONDS
    begin_case "an array of $2 rounds with SEED=$1"
    local plain=$work.plain array_gates=$work.gates plain_id task lines
    mkdir "$plain.gates" "$array_gates" && open_array_gates "$plain.gates" "$2"
    user_directory "$plain" && install -m 755 "$array_job" "$work.sh"
    submit_array --array=1-8 --partition=array --cpus-per-task=3 "$work.sh" "$array_gates" "$2" slurm
    plain_id=$(as_cluster_user "$plain" sbatch --parsable --output=%a.out --array=1-8 \
        "$work.sh" "$plain.gates" "$2" slurm) || fail "$what: sbatch"
    if disturb_array "$1" "$2"; then
        mapfile -t lines < <(seq -f 'round %g' 0 "$2")
        for task in "${array_tasks[@]}"; do
            expect_task "$task" "${lines[@]}"
        done
        await_array has_left_queue "$plain_id"
        expect_undisturbed_array "$plain" "$work"/*.out
    else
        tail -n 8 "$work"/*.out
        on head scancel "$array"
    fi
    took "$what"
}

# random_arrays ROUNDS SEED...
# shellcheck disable=SC2030,SC2031 # a subshell gives each case a directory of its own
random_arrays() {
    local seed
    on head scontrol create PartitionName=array Nodes="$(IFS=, && echo "${array_nodes[*]}")"
    for seed in "${@:2}"; do
        (failures=0 && random_array "$seed" "$1" && [ "$failures" -eq 0 ]) || failures=$((failures + 1))
    done
}

has_launched() {
    look_at_tasks
    [ "${launches[$1]-0}" -ge "$2" ]
}

# Task 1 makes a directory and a file, which task 2 enters and opens on another node. Both are still
# empty when task 1 rolls back, so only the array's directory `shared` shows that they are in use.
empty_but_shared() {
    begin_case "a task is rolled back while another uses what it has made"
    cat >"$work/job.sh" <<EOF
#!/bin/bash
set -e
mkdir -p results
exec 3>>summary.txt
cd results
echo waiting
until [ -L $work.gate ]; do sleep 0.3; done
echo "task \$SLURM_ARRAY_TASK_ID" | tee "\$SLURM_ARRAY_TASK_ID" >&3
EOF
    submit_array --array=1-2 --hold job.sh
    local task
    for task in 1 2; do
        log=$work/$task.out show=$work/$task.out
        on head scontrol update JobId="${array}_$task" ReqNodeList="${names[task]}"
        on head scontrol release "${array}_$task"
        await_array says waiting || return
    done
    # A snapshot can be taken only after the rollback.
    await_array has_launched 1 1 && kill_task 1 "${names[1]}" "${task_pid[1]}" && await_array has_launched 1 2 &&
        snapshot_task 1 || fail "$what: task 1 is not rolled back"
    let_job_pass
    expect_task 1 waiting
    expect_task 2 waiting
    [ "$(in_array 'sort summary.txt && cat results/{1,2}' | xargs)" = "task 1 task 2 task 1 task 2" ] ||
        fail "$what: the files have: $(in_array 'grep -r "" summary.txt results')"
    took "$what"
}
