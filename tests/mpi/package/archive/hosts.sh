#!/usr/bin/env bash
# The archive of `./dev package` on two hosts, by ssh or by Slurm: a rank of this machine's Open MPI
# is killed. It needs what tests/cluster/hosts.sh needs, and CI does not run it.
#
#   hosts.sh ARCHIVE ssh|slurm
. "$(dirname "$0")/../../common.sh"
. "$top/tests/cluster/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}
mkdir "$room/cairn" "$room/work" && tar -xf "$1" -C "$room/cairn" --strip-components=1 || exit
cairn=$room/cairn/bin/cairn work=$room/work
cd "$work" || exit
mpicc -O1 "$top/tests/mpi/transparent/plain_steps.c" -o steps || exit
mkdir gates open plain && touch open/{1..3}
run env -C plain mpirun --allow-run-as-root --oversubscribe -n 2 ../steps ../open 3
cp "$out" expected

if [ "$2" = slurm ]; then
    cluster "${names[@]}" "${rough[@]}" || report
else
    remote_user=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    touch "$room/slurm.conf" && add_user
    remote_user+=(env "OMPI_MCA_btl=self,vader,tcp,openib") # as by a module in .bashrc
    hosts_with_ssh stone moss
    chmod 777 "$room/remote"
fi
user_directory "$work"
ranks=run
[ "$2" != slurm ] || ranks=run/steps/000001
log=$work/$ranks/log/mpirun.log
if [ "$2" = slurm ]; then
    printf '#!/bin/sh\n#SBATCH -N2 --ntasks-per-node=1 -o output -e errors\nmpirun ./steps gates 3\n' >job.sh
    begin as_cluster_user "$work" cairn sbatch --cairn-dir=run --cairn-interval=0.5 --wait job.sh
    output=$work/output
else
    begin as_cluster_user "$work" cairn --dir run --interval 0.5 mpirun --host stone,moss \
        -x FI_TCP_PORT_LOW_RANGE=20000 -x FI_TCP_PORT_HIGH_RANGE=20099 -n 2 ./steps gates 3
    output=$out
fi
describe_hang() {
    tail -n 20 errors run/log/mpirun.log "$log"
}
: >gates/1
await_within 15 "phase 2" grep -q '^phase 2:' "$output"
await_within 15 "a snapshot" has_committed "$ranks"
if [ "$2" = ssh ]; then
    informed=0
    for process in /proc/[0-9]*; do
        [ "$process/exe" -ef "$room/cairn/libexec/cairn/transparent/cairn-companion" ] || continue
        ! grep -qzx FI_TCP_PORT_LOW_RANGE=20000 "$process/environ" || informed=$((informed + 1))
    done
    [ "$informed" -ge 2 ] || fail "the variables of -x have reached $informed companions"
fi
for process in /proc/[0-9]*; do
    if [ "$process/exe" -ef steps ] && grep -qzx OMPI_COMM_WORLD_RANK=1 "$process/environ"; then
        expect_text "$process/maps" '/libfabric\.so' "rank 1"
        ! grep -qa /carrier "$process"/{maps,environ} || fail "rank 1 has something of the carrier"
        must_kill "${process#/proc/}"
    fi
done
await_within 15 "the restart" grep -q 'restarted from snapshot' "$log"
touch gates/{2,3}
finish
expect_code 0 "$2"
cmp -s expected "$output" || show=$output fail "the output is not that of the undisturbed run"
expect_no_text "$log" 'go through the companions' "libfabric"

echo "- without a script, the program's environment comes from the daemons"
command=(env OMPI_MCA_pml=absent cairn run --transparent -n 2 --dir env)
if [ "$2" = slurm ]; then
    begin as_cluster_user "$work" salloc -N2 --ntasks-per-node=1 "${command[@]}" -- env
else
    printf 'stone slots=1\nmoss slots=1\n' >hostfile
    begin as_cluster_user "$work" "${command[@]}" --hostfile hostfile -- env
fi
finish
expect_code 0 "env"
[ "$(grep -c '^OMPI_MCA_pml=absent$' "$out")" -eq 2 ] || show=$out fail "the user's variable has not reached both"
! grep -E '/carrier|^OMPI_HELD_' "$out" || fail "the programs have something of the carrier"
report
