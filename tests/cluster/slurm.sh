#!/usr/bin/env bash
# shellcheck disable=SC2034,SC2154
# timeout: 900
# covers: slurm src/command/cli/sbatch src/command/site src/command/supervisor/launcher
# covers: src/command/supervisor/steps tests/cluster/slurm tests/cluster/hosts tests/cluster/environment
# covers: src/command/supervisor/cores/idle.c tests/mpi/run/ways
# main: sbatch
# The batch scripts of slurm/ on a real Slurm of eight hosts: whatever happens to a job, it comes to
# the same answer, or stops for good when it is told to. The cluster is started once; what is tested
# stands in slurm/NAME.sh. `bash slurm.sh NAME...` runs only those. hosts.sh says what the hosts
# are; only root can make them.
. "$(dirname "$0")/../mpi/common.sh"
. "$(dirname "$0")/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}
# Notice a lost host sooner than after 20 s.
export OMPI_MCA_oob_tcp_keepalive_time=3 OMPI_MCA_oob_tcp_keepalive_intvl=1 OMPI_MCA_oob_tcp_keepalive_probes=3
export CAIRN_GUARD=1 CAIRN_HOME=$top PATH=$build/bin:$build/jobs:$PATH
here=$(cd "$(dirname "$0")" && pwd)/slurm
# shellcheck source=/dev/null
. "$here/common.sh"

# The answers, while the cluster starts.
answers() {
    run "$cairn" run --quiet -n 2 --dir "$room/plain" -- "$jobs/scan" "${flights[@]}" && cp "$out" "$room/scan" &&
        run "$cairn" run --quiet -n 2 --dir "$room/plain" -- "$jobs/heat" "${plate[@]}" && cp "$out" "$room/heat" &&
        run "$cairn" run --quiet -n 3 --dir "$room/plain" -- "$jobs/bank" "${quick[@]}" && cp "$out" "$room/bank" &&
        run "$cairn" run --quiet -n 2 --dir "$room/plain" -- "$jobs/bank" "${quick[@]}" && cp "$out" "$room/bank-2" &&
        grep -q '^checksum' "$room/bank"
}

began=$SECONDS
answers &
answers=$!
cluster "${names[@]}" "${rough[@]}" "${older[@]}"
wait "$answers" || fail "the answers"
took "the cluster is up, with $(on head sinfo --version)"
export CAIRN_RUN_OPTIONS="--interval 0.5"

topics=("$@")
# Those that need the cluster for themselves are the last. "killed" must not run beside "local",
# since a slurmd that is killed never runs the epilog of a job that is just ending on its node.
[ $# -gt 0 ] || topics=(site life scripts strict sbatch chain set_down array same_dir export check batch stand_in
    salloc commands itself launchers in_front ways job_steps environment fallback connected outside scratch
    local stopped rehearse debug alone killed kinds sbatch_lost idle cut_off)
for topic in "${topics[@]}"; do
    # shellcheck source=/dev/null
    . "$here/$topic.sh" || fail "$topic"
done
together
report
