#!/usr/bin/env bash
# timeout: 600
# covers: src/command/supervisor/translation src/command/supervisor/launcher
# covers: src/command/supervisor/present_hosts.c src/command/supervisor/cores/placement.c
# Slurm's nodes are lost, return and are replaced, between the jobs of a run and during them. Each
# launch must use the nodes that the job has then. mpi.changing_hosts does it with hostfiles.
#
#   changing_nodes.sh [FORM...]    mpirun, srun or script
#
# SEED=n repeats a test, and ROUNDS=n extends it.
plain_environment=yes
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
# shellcheck source=../mpi/run/changing_hosts.bash
. "$top/tests/mpi/run/changing_hosts.bash"
require_cluster
clean_up_more() {
    end_hosts
}
all=(stone moss fern reed) ranks=4
names=("${all[@]}") rough=(reed)
cluster "${all[@]}" || report

has_ended() {
    [[ ! $(state_of "$id") =~ ^(PENDING|CONFIGURING|RUNNING|COMPLETING)$ ]]
}

# submit NODES TASKS: the job has so many of the nodes that are up, with so many tasks on each.
submit() {
    local list=()
    slots=()
    while [ "${#list[@]}" -lt "$1" ] && [ $((${#list[@]} + ${#down[@]})) -lt "${#all[@]}" ]; do
        pick "${all[@]}"
        [ -n "${slots[$picked]-}${down[$picked]-}" ] || { slots[$picked]=$2 && list+=("$picked"); }
    done
    id=$(IFS=, && as_cluster_user "$work" sbatch --parsable --no-kill --output=log --nodelist="${list[*]}" \
        --nodes="${#list[@]}" --ntasks-per-node="$2" --wrap "$line") || give_up "$what: sbatch"
}

is_down() {
    on head scontrol show node "$1" | grep -q 'State=DOWN'
}

lose() {
    echo "- $what: $1 is lost"
    power_off "$1"
    down[$1]=yes
    unset "slots[$1]" # Slurm does not give it back to the job
}

bring_back() {
    local host
    for host in "${!down[@]}"; do
        until_true 60 is_down "$host" || give_up "$what: Slurm has not noticed the loss of $host"
        echo "- $what: $host returns"
        power_on "$host"
        until_true 60 node_is "$host" idle || give_up "$what: $host is not back"
    done
    down=()
}

between_jobs() {
    what="$form, between jobs"
    echo "- $what"
    as_cluster_user "$work" cairn stop >/dev/null || fail "$what: cairn stop"
    until_true 60 has_ended || give_up "$what: the job does not end"
    [ "${#down[@]}" -lt 2 ] && ((RANDOM % 2)) || bring_back
    submit $((2 + RANDOM % 2)) $((1 + RANDOM % 2))
}

# The loss of the script's node would end the job.
during_job() {
    local host batch victims=()
    what="$form, during a job"
    batch=$(on head squeue --noheader --jobs="$id" --format=%B)
    for host in "${placed[@]}"; do
        [ "$host" = "$batch" ] || victims+=("$host")
    done
    [ "${#victims[@]}" -gt 0 ] || { between_jobs && return; }
    as_cluster_user "$work" cairn snapshot >/dev/null || fail "$what: no snapshot"
    ((RANDOM % 2)) || bring_back
    pick "${victims[@]}"
    lose "$picked"
}

try_form() {
    local round
    form=$1 work=$room/$1 what="$1, the start" show=$room/$1/log RANDOM=$((seed + 36#$1 % 1000))
    case $form in
    mpirun | srun) line="cairn $form -n $ranks sh rank.sh" ;;
    script) line="cairn ./job.sh" ;;
    esac
    bring_back
    mkdir "$work" && write_rank
    printf '#!/bin/sh\nsrun -n %s sh rank.sh\n' "$ranks" >"$work/job.sh" && chmod +x "$work/job.sh"
    user_directory "$work"
    echo "- $what"
    submit 3 2
    check_placement "$work/log"
    for ((round = 0; round < ${ROUNDS:-3}; round++)); do
        pick between_jobs during_job
        "$picked"
        check_placement "$work/log"
    done
    what="$form, the end"
    ask end
    until_true 90 has_ended || give_up "$what: the job does not end"
    [ "$(state_of "$id")" = COMPLETED ] || fail "$what: the job is $(state_of "$id")"
    expect_ended_ranks "$work/log"
}

if [ $# -eq 0 ]; then
    RANDOM=$seed
    pick srun script
    set -- mpirun "$picked"
fi
for form; do
    try_form "$form"
done
report
