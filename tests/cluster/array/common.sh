# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the sites
# Eight tasks of job.sh meet faults that a seed chooses, and must leave the lines and files of an
# undisturbed array. In each round some are killed and some are requeued, with or without a recent
# snapshot, before their work or in the middle of it. Every third round also loses a host.
#
# A site (slurm.sh here, tests/sites/array_common.sh) sets $what, $array_gates and $array_runs,
# which has the DIR of each task, and defines these functions:
#
#   in_array COMMAND             runs a text for bash in the array's working directory
#   await_array COMMAND...
#   snapshot_task TASK
#   kill_task TASK HOST PID      the process is the companion of its script
#   requeue_task TASK HOST
#   lose_host HOST
#   restart_tasks TASK...        continues those that were requeued or have lost their host
array_tasks=(1 2 3 4 5 6 7 8)
array_faults=(kill snapshot+kill requeue snapshot+requeue snapshot none none none)
array_job=$top/tests/cluster/array/job.sh
array_pace=1 # how many times longer a round takes than on this machine

# shuffle WORD...: sets $shuffled.
shuffle() {
    local i k word
    shuffled=("$@")
    for ((i = $# - 1; i > 0; i--)); do
        k=$((RANDOM % (i + 1))) word=${shuffled[i]}
        shuffled[i]=${shuffled[k]} shuffled[k]=$word
    done
}

open_array_gates() {
    local task round
    for task in "${array_tasks[@]}"; do
        for ((round = 1; round <= $2; round++)); do
            ln -s open "$1/$task-$round"
        done
    done
    ln -s open "$1/end"
}

# Sets $launches, $task_host and $task_pid, each by task, and $saved, the names in results/.
look_at_tasks() {
    local file line text
    launches=() task_host=() task_pid=()
    text=$(in_array "echo results/*; cd $array_runs &&
        grep -sH -e '\"event\":\"computing\"' -e '^cairn-beat' */log/events.jsonl */status/host-*")
    saved=" ${text%%$'\n'*} "
    while IFS=: read -r file line; do
        if [[ $file == */events.jsonl ]]; then
            launches[${file%%/*}]=$((${launches[${file%%/*}]-0} + 1))
        elif [[ $line =~ \ pid\ ([0-9]+)\ host\ ([a-z]+) ]]; then
            task_pid[${file%%/*}]=${BASH_REMATCH[1]} task_host[${file%%/*}]=${BASH_REMATCH[2]}
        fi
    done <<<"$text"
}

# have_saved ROUND: all tasks have got over their faults, and have saved that round.
have_saved() {
    local task
    look_at_tasks
    for task in "${array_tasks[@]}"; do
        [ "${launches[task]-0}" -ge "${due[task]-1}" ] && [[ $saved == *" results/$task-$1 "* ]] || return 1
    done
}

# disturb_task TASK FAULTS ROUND
disturb_task() {
    local task=$1 delay=$(((RANDOM % 200 - 50) * array_pace))
    [[ $2 != snapshot* ]] || snapshot_task "$task" || fail "$what: task $task takes no snapshot"
    if [ "$delay" -ge 0 ]; then
        ln -s open "$array_gates/$task-$3"
        [[ $2 != *@(kill|requeue) ]] || nap "$(printf %d.%03d $((delay / 1000)) $((delay % 1000)))"
    fi
    case $2 in
    *kill) kill_task "$task" "${task_host[task]}" "${task_pid[task]}" ;;
    *requeue) requeue_task "$task" "${task_host[task]}" && stopped[task]=$task ;;
    esac || fail "$what: $2 of task $task"
    [[ $2 != *@(kill|requeue) ]] || due[task]=$((launches[task] + 1))
    [ "$delay" -ge 0 ] || ln -s open "$array_gates/$task-$3"
}

# The host is lost while its tasks work, roll back or stop.
disturb_host() {
    local task before=(- "${task_host[@]}")
    lose_host "$1"
    look_at_tasks
    for task in "${array_tasks[@]}"; do # one that is being relaunched has no heartbeat
        [ "${task_host[task]-${before[task]}}" != "$1" ] || due[task]=$((launches[task] + 1)) stopped[task]=$task
    done
}

# disturb_array SEED ROUNDS: afterwards the tasks may end.
disturb_array() {
    local round task faults lost stopped due=() launches task_host task_pid saved shuffled
    RANDOM=$1
    local first_loss=$((RANDOM % ($2 < 3 ? $2 : 3) + 1))
    await_array have_saved 0 || return
    for ((round = 1; round <= $2; round++)); do
        stopped=() lost=
        shuffle "${array_faults[@]}" && faults=(- "${shuffled[@]}")
        shuffle "${array_tasks[@]}"
        ((round % 3 != first_loss % 3)) || lost=${task_host[shuffled[-1]]}
        echo "  round $round: ${faults[*]:1}, on ${task_host[*]}${lost:+; $lost is lost}"
        for task in "${shuffled[@]}"; do
            disturb_task "$task" "${faults[task]}" "$round"
        done
        [ -z "$lost" ] || disturb_host "$lost"
        restart_tasks "${stopped[@]}"
        await_array have_saved "$round" || return
    done
    ln -s open "$array_gates/end"
}

# A text for bash that prints all files of an array, the common ones with their lines sorted.
# shellcheck disable=SC2016
print_array='find . -name ".cairn" -prune -o ! -name "*.out" -printf "%p %y %m\n" | LC_ALL=C sort
    grep -r "" results *.txt | LC_ALL=C sort'

# The warnings that an array may get. A task cannot know whose the other files are in a
# temporary directory that it has made, nor whether it was ended just before or after an append.
doubt_warning='cairn: warning: .* cannot tell whether the job has appended them'
array_warnings=(
    -e 'cairn: warning: /tmp/array-.* does no harm if it is another job'
    -e 'cairn: warning: .* was just appending when it was ended'
    -e "$doubt_warning"
    -e 'cairn: warning: NOT EXACT: .* has not appended again after a rollback'
    -e 'cairn: the job is done, but its result can differ'
)

# expect_undisturbed_array DIRECTORY LOG...: that has the files of the undisturbed array. No line
# may be missing. One that all tasks write may be doubled for each doubt in the logs.
expect_undisturbed_array() {
    local doubts show=$1.diff
    doubts=$(cat "${@:2}" | grep -c "$doubt_warning")
    diff <(cd "$1" && eval "$print_array") <(in_array "$print_array") | grep '^[<>]' >"$show"
    [ "$doubts" -eq 0 ] || echo "  $doubts appends were in doubt, and $(wc -l <"$show") lines differ"
    [ "$(wc -l <"$show")" -le "$doubts" ] && ! grep -qvE '^> [a-z]*.txt:(a task|a step|one more) ' "$show" ||
        fail "$what: the files differ from an undisturbed array's"
    ! grep -h warning "${@:2}" | grep -v "${array_warnings[@]}" || fail "$what: a warning"
}
