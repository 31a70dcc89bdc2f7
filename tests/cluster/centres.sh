#!/usr/bin/env bash
# timeout: 900
# long
# covers: src/command/cli/sbatch src/command/supervisor/steps tests/cluster/centres
# Job scripts in the styles of computing centres' examples, on a real Slurm. A user submits each of
# centres/NAME.sbatch with plain sbatch, and unchanged with `cairn sbatch`. The second job meets a
# time limit, a preemption and a lost node, each while its program waits at a gate. Its files, its
# log and its exit status must be those of the first. All scripts run side by side.
#
#   centres.sh [NAME...]    only these scripts; KEEP names a directory for the files of failed ones
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}
here=$top/tests/cluster/centres
# shellcheck source=centres/site.sh
. "$top/tests/cluster/centres/site.sh"

scripts=("$@")
[ $# -gt 0 ] || mapfile -t scripts < <(basename -s .sbatch "$here"/*.sbatch)
for name in "${scripts[@]}"; do
    [ -f "$here/$name.sbatch" ] || give_up "there is no script $here/$name.sbatch"
done
declare -A fault met # by script: why it has failed, and the disturbances that it has come through

# --- what Slurm knows ---

# The runs of a script are plain/NAME and cairn/NAME, which are also their directories. For each
# run, $running_jobs has a line "ID RESTARTS TIME NODES" per running job, and $is_queued is set
# while it has any job that has not ended. $waiting has a line "GATE NAME" per waiting process.
declare -A running_jobs is_queued
look() {
    local directory state rest host
    on head squeue --noheader --array --Format='WorkDir: ,State: ,JobID: ,RestartCnt: ,TimeUsed: ,NodeList:' \
        >"$room/queue" || return
    running_jobs=() is_queued=()
    while read -r directory state rest; do
        is_queued[${directory#"$room"/}]=yes
        [ "$state" != RUNNING ] || running_jobs[${directory#"$room"/}]+=$rest$'\n'
    done <"$room/queue"
    waiting=$'\n'$(for host in "${nodes[@]}"; do
        (cd "/proc/${host_of[$host]}/root" && grep -sh '^[1-3] ' proc/[0-9]*/comm) 2>/dev/null
    done)$'\n'
}

# Prints the state and the exit status of a run's last job, for each task if it is an array.
final_status() {
    on head squeue --noheader --array --states=all --sort=i \
        --Format='WorkDir: ,Name: ,ArrayTaskID: ,State: ,exit_code:' |
        awk -v directory="$room/$1" -v name="${1#*/}" '$1 == directory && $2 == name && $4 != "CANCELLED" {
            last[$3] = $4 " with wait status " $5 } END { for (task in last) print "task", task, last[task] }' | sort
}

# --- all scripts in step ---

# Prints the scripts that have not failed.
sound() {
    local name
    for name in "${scripts[@]}"; do
        [ -n "${fault[$name]-}" ] || echo "$name"
    done
}

drop() {
    fault[$1]=$2
    on head scancel --name="$1"
}

# await_all WHAT CONDITION [ARGUMENT...]: CONDITION NAME ARGUMENT... has held for each sound script.
await_all() {
    local deadline=$((SECONDS + 120 * slowness)) left name still
    mapfile -t left < <(sound)
    while [ "${#left[@]}" -gt 0 ]; do
        nap 1
        look
        still=()
        for name in "${left[@]}"; do
            if "$2" "$name" "${@:3}"; then
                continue
            elif [ -z "${is_queued[cairn/$name]-}" ]; then
                drop "$name" "it has ended before $1"
            elif [ "$SECONDS" -gt "$deadline" ]; then
                drop "$name" "it hangs before $1"
            else
                still+=("$name")
            fi
        done
        left=("${still[@]}")
    done
    echo "  $SECONDS s: $1"
}

has_ended() {
    [ -z "${is_queued[$2/$1]-}" ]
}

is_at_gate() {
    [[ $waiting == *$'\n'"$2 $1"$'\n'* && -n ${running_jobs[cairn/$1]-} ]]
}

# None of the starts that the disturbance has met is running.
declare -A disturbed
has_stopped() {
    local id restarts
    while read -r id restarts _; do
        [[ $'\n'${running_jobs[cairn/$1]-} != *$'\n'"$id $restarts "* ]] || return
    done <<<"${disturbed[$1]}"
}

has_restarted() {
    local now=${running_jobs[cairn/$1]-}
    has_stopped "$1" && [ "$(grep -c . <<<"$now")" -ge "$(grep -c . <<<"${disturbed[$1]}")" ]
}

# disturb GATE FUNCTION WHAT
disturb() {
    local name
    await_all "gate $1" is_at_gate "$1"
    disturbed=()
    for name in $(sound); do
        disturbed[$name]=${running_jobs[cairn/$name]%$'\n'}
    done
    [ "${#disturbed[@]}" -gt 0 ] || return 0
    "$2"
    await_all "the start after $3" has_restarted
    for name in $(sound); do
        met[$name]+="${met[$name]+, }$3"
    done
    rm "$room"/cairn/*.gate-"$1"
}

# --- the disturbances ---

# Each job has 90 to 150 s left, and gets its two hours back for the next start.
time_limit() {
    local id used
    while read -r id _ used _; do
        on head scontrol update JobId="$id" TimeLimit=$(((${used%:*} * 60 + 10#${used#*:} + 149) / 60))
    done < <(printf '%s\n' "${disturbed[@]}")
    await_all "the stop at the time limit" is_past_limit
}

is_past_limit() {
    local id
    has_stopped "$1" || return
    while read -r id _; do
        on head scontrol update JobId="$id" TimeLimit=120 2>/dev/null # that of a chain has ended
    done <<<"${disturbed[$1]}"
    return 0
}

preemption() {
    on head sbatch --quiet --partition=urgent --nodes="${#nodes[@]}" --exclusive --output=/dev/null --wrap true
}

# Each job loses a node. It is the last one, which does not run the script if the job has two,
# unless the job loses one for the sake of another job anyway.
lost_node() {
    local list own host lost=()
    while read -r _ _ _ list; do
        mapfile -t own < <(on head scontrol show hostnames "$list")
        for host in "${own[@]}"; do
            [[ " ${lost[*]} " != *" $host "* ]] || continue 2
        done
        lost+=("${own[-1]}")
    done < <(printf '%s\n' "${disturbed[@]}" | sort -k 4)
    for host in "${lost[@]}"; do
        power_off "$host"
    done
    await_all "the loss of ${lost[*]}" has_stopped
    for host in "${lost[@]}"; do
        on "$host" sh -c 'rm -rf /tmp/job.*'
        power_on "$host"
    done
}

# --- the comparison ---

# Prints each entry below the working directory with its type and mode, and the contents of files.
list_files() {
    local path
    find . -mindepth 1 -path ./.cairn -prune -o -printf '%P\n' | LC_ALL=C sort | while read -r path; do
        find "$path" -prune -printf '== %p %y %m %l\n'
        if [[ $path == *.tar.gz ]]; then
            (cd "$(mktemp -d -p "$room")" && tar xzf "$OLDPWD/$path" && list_files)
        elif [ -f "$path" ] && [ ! -L "$path" ]; then
            cat -v "$path"
        fi
    done
}

# describe RUN: what it has left. Only its directory, its job ids and the name of a host in a file's
# name are masked, and Slurm's notice, with its time, to a script that has requeued itself.
describe() {
    local id number=0 masks=(-e "s,$room/$1,DIRECTORY,g" -e "/^== /s/\b($(IFS='|' && echo "${nodes[*]}"))\b/HOST/")
    (cd "$room/$1" && list_files) >"$room/files"
    while read -r id; do
        masks+=(-e "s/$id/JOB$((number += 1))/g")
    done < <(grep -oE "${first_job%???}[0-9]{3}" "$room/files" | sort -u)
    ! grep -q 'scontrol requeue' "$here/${1#*/}.sbatch" || masks+=(-e '/ CANCELLED AT .* DUE TO JOB REQUEUE /d')
    sed -E "${masks[@]}" "$room/files"
    final_status "$1"
}

# explain NAME: why it has failed
explain() {
    echo "FAILED: $1: ${fault[$1]}"
    {
        cat "$room/$1.submission"
        diff "$room/$1.plain" "$room/$1.cairn" | head -n 30
        find "$room/cairn/$1" -name slurm.log -exec tail -n 15 {} +
    } | cut -c 1-200 | sed 's/^/    | /'
    [ -z "${KEEP-}" ] || { mkdir -p "$KEEP" && cp -a "$room/cairn/$1" "$room/$1".* "$room/slurm-log" "$KEEP"; }
}

# --- the test ---

# submit RUN COMMAND...
submit() {
    local name=${1#*/}
    mkdir -p "$room/$1" && cp "$here/$name.sbatch" "$room/$1" && user_directory "$room/$1"
    as_cluster_user "$room/$1" "${@:2}" "$name.sbatch" &>>"$room/$name.submission" || drop "$name" "${*:2} has failed"
}

open_site
if [[ " ${scripts[*]} " == *" container "* ]] && ! install_apptainer; then
    left_out "the script with a container: there is no Apptainer, since $mpi_missing"
    mapfile -t scripts < <(sound | grep -vx container)
fi
for name in "${scripts[@]}"; do
    submit "plain/$name" sbatch
done
mkdir "$room/cairn"
for name in $(sound); do
    for gate in 1 2 3; do
        ln -s closed "$room/cairn/$name.gate-$gate"
    done
    submit "cairn/$name" cairn sbatch
done
await_all "the end of the plain job" has_ended plain
for name in "${scripts[@]}"; do
    describe "plain/$name" >"$room/$name.plain"
done

disturb 1 time_limit "time limit"
disturb 2 preemption "preemption"
disturb 3 lost_node "lost node"
await_all "the end" has_ended cairn

for name in "${scripts[@]}"; do
    describe "cairn/$name" >"$room/$name.cairn"
    cmp -s "$room/$name.plain" "$room/$name.cairn" || : "${fault[$name]:=the result differs}"
    [ -z "${fault[$name]-}" ] || explain "$name"
done
printf '\n%-11s %-35s %s\n' script "restarted after" result
for name in "${scripts[@]}"; do
    printf '%-11s %-35s %s\n' "$name" "${met[$name]--}" "${fault[$name]-exact}"
done
echo "$(sound | wc -l) of ${#scripts[@]} scripts have come through exactly."
failures=$((failures + ${#scripts[@]} - $(sound | wc -l)))
report
