#!/usr/bin/env bash
# timeout: 1800
# long
# alone
# covers: src/rank/channel src/rank/recovery src/command/supervisor/launcher
# Open MPI over UCX's verbs on soft-RoCE between two emulated hosts, and jobs under the memory limit
# of a cgroup v2. Arguments choose some of the cases at the end.
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"

counters=/sys/class/infiniband/rxe0/ports/1/hw_counters
gate=/nfs/gate
# Open MPI uses UCX only for Mellanox's devices unless it is told to. UCX gets no TCP.
verbs='OMPI_MCA_pml=ucx OMPI_MCA_pml_ucx_tls=any OMPI_MCA_pml_ucx_devices=any OMPI_MCA_btl=self'
verbs+=' UCX_TLS=rc_v,ud_v,sm,self'
# UCX would drop all of soft-RoCE's datagrams, as if they were for another address. And unlike a
# card, soft-RoCE takes the default of 7 retries for no limit.
soft_roce='UCX_UD_VERBS_ETH_DGID_CHECK=n UCX_RC_VERBS_RETRY_COUNT=6 UCX_RC_VERBS_TIMEOUT=2s'

# --- the hosts ---

# site COMMAND: each new login on a and b runs it, also that of mpirun's daemon.
site() {
    vm_root_all "echo ${1@Q} >/vm/site" a b
}

set_up() {
    vm_boot server a b
    vm_serve
    vm_mount vers=4.2 a b
    vm_root_all 'start-rdma && : >/vm/site && echo ". /vm/site" >>/vm/environment' a b
    vm_root_all "echo export $soft_roce >>/vm/environment" a b
    vm_on a "printf 'a slots=1\nb slots=2\n' >/nfs/hosts; echo a slots=2 >/nfs/only_a"
}

# counter GUEST NAME. The kernel caches the values for 10 ms only.
counter() {
    vm_on "$1" "cat $counters/$2"
}

# --- steps of a case ---

# launch WHAT ARGUMENT...: rank 0 runs on a, and rank 1 and the spare on b. An emulated host that
# waits for a processor of this machine would count as lost.
launch() {
    what=$1 dir=/nfs/dir$((++launches))
    echo "- $what"
    vm_on a "rm -f $gate*"
    vm_begin a "CAIRN_LOST_AFTER=$patience OMPI_MCA_oob_tcp_keepalive_time=$patience \
        exec cairn run --dir $dir --hostfile /nfs/hosts --interval off ${*:2}"
}

snapshot() {
    vm_on a "cairn snapshot $dir" >"$room/snapshot" 2>&1 || give_up "$what: $(<"$room/snapshot")"
}

# pid_of_rank_1 VIEW
pid_of_rank_1() {
    vm_on b "cat $dir/status/host-*" | sed -n "s/.* pid \([0-9]*\) .* process 1 view $1 .*/\1/p"
}

kill_on_b() {
    vm_on b "kill -KILL $1" || give_up "$what: rank 1 cannot be killed"
}

# Opens the gate, and compares the output and the file with those of plain mpirun.
conclude() {
    vm_on a ": >$gate"
    finish
    expect_code 0 "$what"
    expect_deaths "$1" "$what"
    cmp -s "$out" "$room/expected" || show=$out fail "$what: other output"
    vm_on a "cat $gate.log" | cmp -s - "$room/expected" || fail "$what: another file"
    expect_no_text "$err" 'UCX|^\[' "$what"
}

# exceeds NAME COUNT: prints a command that waits for that counter of the device.
exceeds() {
    echo "until read -r count <$counters/$1 && [ \$count -gt $2 ]; do sleep 0.2; done"
}

# appears NAME: the same for a file in $shared.
appears() {
    echo "until [ -e $shared/$1 ]; do sleep 0.2; done"
}

# Rank 1 dies while rank 0 waits for an acknowledgement. The device gives up seconds later, and UCX
# would then abort rank 0. The guests' commands are started before the cut, because a long cut would
# break the spare's connections too.
kill_during_send() {
    local victim given_up vm_job
    victim=$(pid_of_rank_1 0) given_up=$(counter a retry_exceeded_err)
    rm -f "$shared"/step.*
    vm_submit a "$vm_user" ": >$shared/step.a; $(appears step.cut); read -r before <$counters/completer_retry_err
        $(exceeds completer_retry_err \$before); : >$shared/step.retried"
    vm_submit b "$vm_user" ": >$shared/step.b; $(appears step.retried); kill -KILL $victim"
    until_true "$limit" test -e "$shared/step.a" -a -e "$shared/step.b" || give_up "$what: the guests do not answer"
    vm_cut b
    : >"$shared/step.cut"
    until_true "$limit" test -s "$vm_job.status" && vm_wait b "$vm_job" || give_up "$what: no retry, or no kill"
    vm_heal b
    await_text_midway "$err" 'recovered in place|restart'
    expect_no_text "$err" 'restart' "$what: the cut"
    vm_on a "$(exceeds retry_exceeded_err "$given_up")" || give_up "$what: no connection has broken"
}

# survives WHAT ARGUMENT...: a relaunch; with --spares, a recovery in place before it.
survives() {
    local view=0 packets
    packets=$(counter b rcvd_pkts)
    launch "$1" -n 2 "${@:2}" "$gate"
    await_text_midway "$out" '^3 '
    snapshot
    if [[ $* == *--spares* ]]; then
        kill_during_send
        snapshot
        view=1
        expect_no_text "$err" 'restart' "$what: a broken connection"
    fi
    kill_on_b "$(pid_of_rank_1 "$view")"
    await_text_midway "$err" 'restarted from snapshot'
    conclude $((view + 1))
    # Each step moves 256 KiB, in packets of at most 4 KiB.
    packets=$(($(counter b rcvd_pkts) - packets))
    echo "  b has received $packets packets of RoCE"
    [ "$packets" -ge $((6 * 64)) ] || fail "$what: the device has not carried the messages"
}

# --- the cases ---

plain() {
    what="plain mpirun"
    site "export $verbs"
    vm_run a ": >$gate; mpirun -n 2 --hostfile /nfs/hosts site_exchange $gate"
    [ "$code" -eq 0 ] && [ "$(wc -l <"$out")" -eq 6 ] || give_up "$what: status $code"
    cp "$out" "$room/expected"
}

named() {
    site "export $verbs"
    survives "named state" --spares 1 -- site_exchange_named
}

no_copy() {
    site "export $verbs"
    survives --no-copy --no-copy -- site_exchange_named
}

# It cannot be combined with spares.
undo_files() {
    site "export $verbs"
    survives --undo-files --undo-files -- site_exchange_named
}

transparent() {
    site "export $verbs"
    survives --transparent --transparent --spares 1 -- site_exchange
}

# Open MPI's defaults, without Debian's file that turns UCX off. This device stands in for
# Mellanox's.
defaults() {
    site "unset OMPI_MCA_pml OMPI_MCA_btl; export OMPI_MCA_mca_base_param_files=/dev/null OMPI_MCA_pml_ucx_devices=any"
    survives "Open MPI's own choice" --spares 1 -- site_exchange_named
}

own_verbs() {
    site :
    launch "a program that uses verbs" -n 1 --transparent -- site_verbs "$gate"
    await_text_midway "$err" 'the device is open'
    vm_on a "cairn snapshot $dir" >"$room/snapshot" 2>&1 && fail "$what: it was saved"
    await_text_midway "$err" 'RDMA device /dev/infiniband/uverbs0'
    vm_on a ": >$gate"
    finish
    expect_code 0 "$what"
}

locked_memory() {
    site "export $verbs; ulimit -l 64"
    launch "too little locked memory" -n 2 -- site_exchange_named "$gate"
    finish
    expect_code 2 "$what"
    expect_text "$err" '^cairn: .*ulimit -l' "$what"
}

# The limit is on the group above the job's own, as under Slurm.
limit_memory() {
    vm_root_all "cd /sys/fs/cgroup && echo +memory >cgroup.subtree_control && mkdir -p job/step &&
        echo +memory >job/cgroup.subtree_control && echo 200M >job/memory.max &&
        chmod 666 cgroup.procs job/step/cgroup.procs" a b
    site 'echo $$ >/sys/fs/cgroup/job/step/cgroup.procs'
}

# outgrows WHAT HOST ARGUMENT...
outgrows() {
    launch "$1" -n 2 "${@:3}" -- site_exchange_named "$gate" 300
    await_text_midway "$out" '^3 '
    snapshot
    expect_no_text "$err" 'lack of memory' "$what: an earlier run's kill"
    vm_on "$2" ": >$gate.grow"
    await_text_midway "$err" 'restarted from snapshot|recovered in place'
    conclude 1
    [ "$(grep -c "host $2 has killed a process for lack of memory .* 200.0 MiB" "$err")" -eq 1 ] ||
        fail "$what: the cause is not reported once"
}

memory() {
    limit_memory
    outgrows "the memory limit of another host" b
    outgrows "the same, with a spare" b --spares 1
    outgrows "the memory limit of cairn run's host" a --hostfile /nfs/only_a
}

# The program fits, but not a copy of it too. The host itself has enough memory.
image_limit() {
    limit_memory
    launch "an image beyond the memory limit" -n 1 --transparent -- \
        "perl -e '\$| = 1; \$x = q(x); \$x x= 110e6; print qq(full\\n); sleep 1 until -e q($gate)'"
    await_text_midway "$out" full
    vm_on a "cairn snapshot $dir" >"$room/snapshot" 2>&1 || fail "$what: $(cat "$room/snapshot")"
    await_text_midway "$err" 'had no memory for a whole copy'
    vm_on a ": >$gate"
    finish
    expect_code 0 "$what"
    expect_deaths 0 "$what"
}

launches=0
[ $# -gt 0 ] || set -- named no_copy undo_files transparent defaults own_verbs locked_memory memory image_limit
set_up
for case in plain "$@"; do
    "$case"
done
vm_cost
report
