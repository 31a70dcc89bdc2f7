#!/usr/bin/env bash
# timeout: 2400
# long
# alone
# covers: src/command/cli/sbatch src/command/supervisor/steps tests/sites/job_scripts
# Job scripts as computing centres publish them, submitted unchanged with `cairn sbatch` by an
# ordinary user, on two hosts of a real Slurm. Each meets three time limits of a minute, a
# preemption and a lost node. Its files and its log must be those of one job under plain sbatch.
#
#   job_scripts.sh [gromacs openfoam sweep]
#
# The scripts repeat their work until all that has happened, so the disturbances meet them at any
# point. LIMITS=N sets the number of time limits.
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
# shellcheck source=../cluster/hosts.sh
. "$top/tests/cluster/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}
# shellcheck source=../cluster/slurm/common.sh
. "$top/tests/cluster/slurm/common.sh"

subjects=("$@")
[ $# -gt 0 ] || subjects=(gromacs openfoam sweep)
limits=${LIMITS:-3}
declare -A needs=([gromacs]=gmx_mpi [openfoam]=icoFoam [sweep]=lmp) job_of
for subject in "${subjects[@]}"; do
    command -v "${needs[$subject]}" >/dev/null || skip "there is no ${needs[$subject]} here"
done
export OMP_NUM_THREADS=1
began=$SECONDS
cluster "${names[@]}" "${rough[@]}" || report

# submit_subject SUBJECT ROUNDS COMMAND...: prints the job's id. The plain job gets the same path as
# the other, since programs write it into their files.
submit_subject() {
    local home=$room/$1
    mkdir -p "$home/case" && cp -r "$top"/tests/sites/job_scripts/* "$home/case" &&
        cp "$top/tests/mpi/transparent/inputs/gmx/water.top" "$home/case/water" && give "$home"
    as_cluster_user "$home/case" "${@:3}" --parsable "$1.sbatch" "$2"
}

# for_all COMMAND...: it holds for each job, as $id.
for_all() {
    local subject
    for subject in "${subjects[@]}"; do
        id=${job_of[$subject]} log=$room/$subject/case/job.log show=$room/$subject/case/job.log
        "$@" || return
    done
}

restarts_of() {
    on head scontrol show job "$1" | sed -n 's/.*Restarts=\([0-9]*\).*/\1/p'
}

declare -A restarts
note_restarts() {
    restarts[$id]=$(restarts_of "$id")
}

has_restarted() {
    is_over || [ "$(restarts_of "$id")" -ge $((restarts[$id] + $1)) ]
}

is_running() {
    is_over || [ "$(state_of "$id")" = RUNNING ]
}

is_not_over() {
    ! is_over || { fail "job $id has ended as $(state_of "$id")" && false; }
}

# All jobs have run for a random time, which leaves enough of their minute.
await_random_moment() {
    await_slurm 60 "all jobs run" for_all is_running && nap "$((RANDOM % 20)).$((RANDOM % 10))" &&
        for_all is_not_over && for_all note_restarts || report
}

time_limits() {
    for_all note_restarts
    await_slurm $((40 * limits)) "$limits time limits" for_all has_restarted "$limits" || report
}

preemption() {
    await_random_moment
    on head sbatch --partition=urgent --nodes=3 --exclusive --output=/dev/null --wrap true >/dev/null
    await_slurm 60 "a preemption" for_all has_restarted 1 || report
}

hosts_of() {
    on head scontrol show hostnames "$(on head squeue --noheader --jobs="${job_of[$1]}" --format=%N)"
}

# Hosts lose their power and come back, until each job has lost one.
lost_node() {
    local subject other hosts host
    local -A has_lost=()
    for subject in "${subjects[@]}"; do
        [ -z "${has_lost[$subject]-}" ] || continue
        await_random_moment
        mapfile -t hosts < <(hosts_of "$subject")
        host=${hosts[RANDOM % 2]}
        for other in "${subjects[@]}"; do
            if hosts_of "$other" | grep -qx "$host"; then
                has_lost[$other]=yes
                echo "  $other loses $host"
            fi
        done
        power_off "$host"
        id=${job_of[$subject]}
        await_slurm 60 "a lost node" has_restarted 1 || report
        power_on "$host"
    done
}

# Leaves out what differs between two undisturbed jobs: times, hosts, process ids, the lines of
# Slurm itself, and grompp's output, which has some random bytes.
mask() {
    find "$1" -name '*.tpr' -delete
    find "$1" -type f \( -name '*.log' -o -name 'log.*' -o -name '*.txt' -o -name '*.err' \) -exec sed -i -E '
        /^(slurmstepd[^ ]*|srun): /d
        /^ *(Dynamic load balancing report|R E A L +C Y C L E)/,/^Finished mdrun/d
        /^(Process ID|Started |Writing checkpoint|Finished (mdrun|decomposition)|DD +step|Hardware detected on host)/d
        /Core t \(s\)|^ +Time: |^Performance: |ExecutionTime|^Loop time|^Total wall time|CPU = /d
        /^(Date|Time|Host|PID) +:|^ *\(?[a-z]+[. ][0-9]+\)?$|^Setting the LD random seed/d' {} +
}

compare() {
    local home=$room/$subject
    [ "$(state_of "$id")" = COMPLETED ] || fail "$subject: the plain job has ended as $(state_of "$id")"
    mask "$home/case" && mask "$home/disturbed"
    diff -r --exclude=.cairn "$home/case" "$home/disturbed" >"$room/difference" ||
        show=$room/difference fail "$subject: the files differ from those of a plain job"
}

for subject in "${subjects[@]}"; do
    job_of[$subject]=$(submit_subject "$subject" 1000 cairn sbatch) || give_up "$subject: cairn sbatch"
done
for event in $(shuf -e time_limits preemption lost_node); do
    "$event"
    took "$event"
done
for_all is_not_over
for subject in "${subjects[@]}"; do
    touch "$room/$subject/enough"
done
await_slurm 150 "the end of all jobs" for_all is_over || report

for subject in "${subjects[@]}"; do
    home=$room/$subject id=${job_of[$subject]} show=$room/$subject/case/job.log
    [ "$(state_of "$id")" = COMPLETED ] || fail "$subject: it has ended as $(state_of "$id")"
    rounds=$(grep -c '^round [0-9]* is done$' "$home/case/job.log") || give_up "$subject: no round is done"
    echo "  $subject: $rounds rounds, $(restarts_of "$id") restarts"
    mv "$home/case" "$home/disturbed" && rm "$home/enough"
    job_of[$subject]=$(submit_subject "$subject" "$rounds" sbatch --time=60)
done
await_slurm 300 "the plain jobs" for_all is_over || report
for_all compare
report
