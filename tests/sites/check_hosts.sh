#!/usr/bin/env bash
# timeout: 300
# covers: src/command/cli/check src/command/supervisor/check src/command/probe
# `cairn check` on two hosts that are namespaces: a DIR that is not shared, firewalls, a dead host.
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/cluster/hosts.sh
. "$top/tests/cluster/hosts.sh"
# shellcheck source=tests/mpi/run/check.bash
. "$top/tests/mpi/run/check.bash"
needs_root "make hosts"
needs_commands ip iptables
unshare --net --pid --fork iptables -L >/dev/null 2>&1 || skip "no namespaces with iptables can be made here"
clean_up_more() {
    end_hosts
}
hosts_with_ssh one two
printf '%s slots=4\n' one two >"$room/hostfile"
dir=$room/dir
mkdir "$dir"

# check WHAT ARGUMENT...: on host one.
check() {
    what=$1
    echo "- $what"
    run nsenter --net --uts --mount --pid --target "${host_of[one]}" --wd="$room" -- \
        "$cairn" check --hostfile "$room/hostfile" --memory 2M "${@:2}"
    read_report "$out"
    expect_no_scratch "$dir" "/proc/${host_of[one]}/root"{/tmp,"$room/local"}
}

check "all is ok" --timeout "$patience" "$dir"
expect_line ok launcher 'on 2 hosts'
expect_line ok ports 'pass between the hosts'
expect_line ok visibility 'another host'
expect_line ok lock 'excludes the other hosts'
expect_line ok speed 'by all hosts together'
expect_trials 2
expect_verdicts ''

if [ -d "$build/libexec/cairn" ]; then
    expect_line ok fabric 'go directly, by (net|tcp)'
    expect_line ok programs 'takes unchanged programs of'

    CAIRN_FABRIC=nonesuch check "libfabric lacks the provider" --mode transparent --timeout "$patience" "$dir"
    expect_line weaker fabric 'through the companions.* no suitable provider named nonesuch'
    expect_verdicts 'weaker fabric'

    on two iptables -A INPUT -p tcp --dport 20000:20099 -j DROP
    check "a firewall drops the programs' connections" --mode transparent --timeout 40 \
        --mpirun-args '-x FI_TCP_PORT_LOW_RANGE=20000 -x FI_TCP_PORT_HIGH_RANGE=20099' "$dir"
    expect_line weaker fabric 'cannot connect'
    expect_verdicts 'weaker fabric'
    heal two
fi

on two iptables -A INPUT -p udp -j DROP
on two iptables -A INPUT -p tcp --dport 20000:20099 -j DROP
CAIRN_LIVENESS_PORTS=20000-20099 check "DIR is not shared, and a host has a firewall" --mode named "$room/local/dir"
expect_line impossible directory 'two: DIR is not shared'
expect_line weaker ports 'two: not reached by TCP and UDP .*20000-20099'
expect_line weaker ports 'one: not reached by UDP' # its answers are dropped
expect_code 1 "$what"
heal two

# Only mpirun's daemons can connect.
on one iptables -A INPUT -p tcp --dport 20000:20099 -j DROP
on two iptables -A INPUT -p tcp --dport 20000:20099 -j DROP
check "a firewall drops MPI's messages" --mode named --timeout 20 \
    --mpirun-args '--mca pml ob1 --mca btl self,tcp --mca btl_tcp_port_min_v4 20000 --mca btl_tcp_port_range_v4 100' \
    "$dir"
expect_text "$lines" '^impossible (mpi|launcher) .*(no MPI message|hangs)' "$what"
expect_code 1 "$what"
heal one
heal two

cut_off two
check "a host is dead" --timeout 8 "$dir"
expect_line impossible launcher 'hangs'
expect_code 1 "$what"
report
