#!/usr/bin/env bash
# timeout: 900
# covers: slurm src/command/site src/command/supervisor src/transparent/journal tests/cluster/array
# main
# slurm/transparent.sbatch on a real Slurm: an ordinary user's LAMMPS survives a time limit, a
# requeue on other nodes and a lost node, and its files are those of an undisturbed run. So do
# the tasks of an array that share files (array/).
#
#   transparent_slurm.sh                   all of it; SEED=n repeats the faults of the array
#   transparent_slurm.sh ROUNDS SEED...    only the arrays, one with so many rounds for each seed
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
# shellcheck source=transparent/melt.sh
. "$(dirname "$0")/transparent/melt.sh"
[ $# -gt 0 ] || run_undisturbed
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}
# shellcheck source=slurm/common.sh
. "$(dirname "$0")/slurm/common.sh"
# shellcheck source=array/slurm.sh
. "$(dirname "$0")/array/slurm.sh"

# Notice a lost host sooner than after 20 s.
export OMPI_MCA_oob_tcp_keepalive_time=3 OMPI_MCA_oob_tcp_keepalive_intvl=1 OMPI_MCA_oob_tcp_keepalive_probes=3
export CAIRN_HOME=$room/installed PATH=${cairn%/*}:$PATH
mkdir "$CAIRN_HOME" && cp -r "$top/slurm" "$CAIRN_HOME" && chmod -R a+rX "$CAIRN_HOME"
cluster "${names[@]}" "${rough[@]}" "${array_nodes[@]}" || report

# submit_melt NAME OPTION...: the job has reached its first gate.
submit_melt() {
    local home=$room/$1-${CAIRN_LAUNCHER:-mpirun}
    what="$1, by ${CAIRN_LAUNCHER:-mpirun}"
    work=$home/work dir=$home/run log=$home/log answer=$home/run.out show=$home/log
    prepare_melt && give "$home"
    id=$(on head "${ordinary[@]}" env -C "$work" "HOME=$room/home" "CAIRN_DIR=$dir" sbatch --parsable --output="$log" \
        --nodes=3 --ntasks-per-node=1 "${@:2}" "$CAIRN_HOME/slurm/transparent.sbatch" "${melt[@]}") || {
        fail "$what: sbatch"
        return 1
    }
    await_slurm 60 "$what" is_at_gate
}

advance() {
    open_next_gate
    await_slurm 60 "$what" is_at_gate
}

expect_survival() {
    open_all_gates
    await_slurm 90 "$what" is_over
    [ "$(state_of "$id")" = COMPLETED ] || fail "$what: it ended as $(state_of "$id")"
    expect_text "$log" 'restarted from snapshot' "$what"
    expect_undisturbed "$what" "$answer"
    took "$what"
}

# The limit is shortened, so that Slurm sends its signal at its next check. There is no snapshot
# but the last one.
time_limit() {
    CAIRN_RUN_OPTIONS="--interval off" submit_melt time-limit && advance || return
    on head scontrol update JobId="$id" TimeLimit=2
    await_slurm 100 "$what" says 'stopped after a last snapshot; requeueing' || return
    await_slurm 60 "$what" on head scontrol update JobId="$id" TimeLimit=60
    await_slurm 100 "$what" says 'start 1 on' && expect_survival
}

requeue() {
    CAIRN_RUN_OPTIONS="--interval off" submit_melt requeue --partition=rough --nodes=2 --ntasks=3 --ntasks-per-node=2 \
        --exclude="${rough[2]}" && advance || return
    on head scontrol requeuehold "$id"
    await_slurm 60 "$what" on head scontrol update JobId="$id" Partition=main
    await_slurm 60 "$what" on head scontrol release "$id"
    await_slurm 100 "$what" says 'start 1 on' && advance || return
    ! rank_hosts | grep -qw -e "${rough[0]}" -e "${rough[1]}" || fail "$what: the ranks are on $(rank_hosts)"
    expect_survival
}

# Two jobs lose the same node, which is not that of their batch scripts.
lost_node() {
    CAIRN_RUN_OPTIONS="--interval 2" submit_melt lost-node --partition=rough && advance || return
    await_slurm 60 "$what" has_snapshot_above "$(newest_snapshot)" && advance || return
    : >"$room/ready-$id"
    await_slurm 200 "$what" says "host ${rough[2]} (was lost|is not in the allocation)" && advance || return
    ! rank_hosts | grep -qw "${rough[2]}" || fail "$what: a rank is still on the lost node"
    expect_survival
}

both_are_ready() {
    [ "$(find "$room" -maxdepth 1 -name 'ready-*' | wc -l)" -eq 2 ]
}

lose_node() {
    await_slurm 100 "a lost node" both_are_ready && cut_off "${rough[2]}"
}

# They mostly wait, so all run at once. Only the jobs that are to lose a node use the last one.
most=9
beside empty_but_shared
if [ $# -gt 0 ]; then
    random_arrays "$@"
    together
    report
fi
beside random_arrays 2 "${SEED:-$RANDOM}"
beside time_limit
beside by_srun time_limit
beside requeue
beside by_srun requeue
beside lost_node
beside by_srun lost_node
beside lose_node
together
report
