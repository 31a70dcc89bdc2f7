#!/usr/bin/env bash
# timeout: 1800
# long
# alone
# covers: src/transparent/fabric src/transparent/guest
# The lane between hosts (docs/internals/direct.md) over verbs on soft-RoCE between two emulated
# hosts. The companions use TCP, so the device carries only the programs' own messages. Arguments
# choose some of the cases at the end, and KILLS=N and RANKS=N make `kills` larger.
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"
[ -x "$build/bin/unit_endpoint" ] || skip "this build has no libfabric"
unset FI_PROVIDER
vm_files=(bin/unit_endpoint tests/plain_storm)
gate=/tmp/gate
counter=/sys/class/infiniband/rxe0/ports/1/hw_counters/rcvd_pkts
spares=6

# launch WHAT ARGUMENT...: an emulated host that waits for a processor of this machine
# would count as lost.
launch() {
    what=$1 dir=/nfs/dir$((++launches))
    echo "- $what"
    vm_root_all "rm -f $gate" a b
    vm_begin a "printf '%s slots=16\n' a b >/tmp/hosts
        CAIRN_LOST_AFTER=$patience OMPI_MCA_oob_tcp_keepalive_time=$patience \
        exec cairn run --transparent --dir $dir --hostfile /tmp/hosts --mpirun-args '--map-by node' \
        --interval off ${*:2}"
}

has_printed_or_ended() {
    [ "$(grep -cE -- "$1" "$2")" -ge "$3" ] || ! still_lives "$pid"
}

# await_more PATTERN FILE COUNT: so many further lines.
await_more() {
    await_lines "$1" "$2" $(($(grep -cE -- "$1" "$2") + $3))
}

await_lines() {
    until_true "$limit" has_printed_or_ended "$@" && still_lives "$pid" || give_up "$what: no '$1'"
}

conclude() {
    vm_root_all ": >$gate" a b
    finish
    expect_code 0 "$what"
    expect_no_text "$err" 'through the companions' "$what"
}

packets() {
    vm_on b "cat $counter"
}

# has_traffic PATTERN: the device receives until another such line is printed.
has_traffic() {
    local before
    before=$(packets)
    await_more "$1" "$out" 1
    [ $(($(packets) - before)) -ge 100 ]
}

expect_verbs() {
    until_true "$limit" has_traffic "$1" || give_up "$what: the device does not carry the messages"
}

# --- the cases ---

endpoint() {
    echo "- the endpoint alone"
    vm_run a 'CAIRN_FABRIC_ADDRESS=10.77.0.1 unit_endpoint'
    show=$out expect_code 0 "the endpoint alone"
    show=$out expect_text "$out" 'verbs;ofi_rxm on rxe0' "the endpoint alone"
}

# count COMMAND-NAME EVENT-PATTERN
count() {
    awk -v name="$1" -v event="^($2)\$" '$1 == name && $2 ~ event { sum += $3 } END { print sum + 0 }' "$room/counts"
}

# Soft-RoCE needs a write for each send, which a card does not. The other calls are those of
# waiting, whose number depends on the emulator's speed. The companion sends up to 35 heartbeats a
# second: 15 of the consensus, 10 replies to the other rank, and 10 summaries to the supervisor.
calls() {
    local trips=100 name sends ms
    launch "system calls and context switches of $trips round trips" -n 2 -- site_pingpong "$gate" "$trips"
    expect_verbs batch
    vm_root_all 'count-calls start' a
    await_more batch "$out" 3
    vm_root a 'count-calls stop site_pingpong' >"$room/counts" || give_up "$what: no trace"
    for name in site_pingpong cairn-companion; do
        echo "  $name: $(count "$name" '[0-9]+') calls, $(count "$name" switch) switches;" \
            "by number: $(sed -n "s/^$name \([0-9]*\) /\1:/p" "$room/counts" | sort -n | xargs)"
    done
    sends=$(count site_pingpong verbs)
    echo "  $sends writes to the device"
    ((sends >= trips && sends < trips * 5 / 4)) || fail "$what: not one write for a message"
    sends=$(count cairn-companion '20|44|46') ms=$(count site_pingpong ms)
    echo "  $sends sends of the companion in $ms ms"
    ((sends - 35 * ms / 1000 < trips / 4)) || fail "$what: the companion sends the messages"
    conclude
}

# To register memory is an ioctl. Each message here is a bulk and a long frame.
registrations() {
    launch "registrations in round trips of long messages" -n 2 -- site_pingpong "$gate" 5 560000
    expect_verbs batch
    vm_root_all 'count-calls start' a
    await_more batch "$out" 3
    vm_root a 'count-calls stop site_pingpong' >"$room/counts" || give_up "$what: no trace"
    echo "  $(count site_pingpong 16) ioctls, $(count site_pingpong verbs) writes to the device"
    (($(count site_pingpong 16) == 0 && $(count site_pingpong verbs) > 0)) || fail "$what: memory is registered"
    conclude
}

# after_traffic GUEST COMMAND: runs it there once the device has got a random number of packets.
after_traffic() {
    vm_on "$1" "exec 3<> <(:) && read -r first <$counter
        until read -r now <$counter && ((now > first + 300 + $RANDOM % 1000)); do read -t 0.2 -u 3; done
        $2" >"$room/command" 2>&1 || give_up "$what: on $1, '$2' fails: $(<"$room/command")"
}

# Ranks and spares alternate between the hosts, and each death is on the host of the next spare. So
# the ranks never gather on one. The death after the last spare causes a relaunch. A snapshot takes
# long here, least so with few spares left. So several deaths roll back to the same one, and some
# interrupt an attempt.
kills() {
    local count=${KILLS:-8} ranks=${RANKS:-2} hosts=(a b) used i
    launch "$count kills under all-to-all traffic" -n "$ranks" --spares "$spares" --restarts "$count" \
        -- plain_storm "$gate"
    for ((i = 1; i <= count; i++)); do
        used=$(awk '/recovered in place/ { used++ } /restarted from/ { used = 0 } END { print used + 0 }' "$err")
        if ((i == 1 || used == spares - 2 || used == spares)); then
            after_traffic a "cairn snapshot $dir"
        elif ((RANDOM % 8 == 0)); then
            after_traffic a "cairn snapshot --timeout 0 $dir"
        fi
        after_traffic "${hosts[(ranks + used) % 2]}" \
            "programs=(\$(pgrep -x plain_storm)) && kill -KILL \${programs[$RANDOM % \${#programs[@]}]}"
        await_lines 'recovered in place|restarted from snapshot' "$err" "$i"
        expect_no_text "$err" 'through the companions' "$what"
        echo "  kill $i after $SECONDS s"
    done
    expect_verbs '^round '
    conclude
    expect_deaths "$count" "$what"
    awk '$0 != "round " NR { last = $0; others++ }
        END { exit others != 1 || last != $0 || last != "all messages came once, whole and in order" }' "$out" ||
        show=$out fail "$what: wrong output"
}

launches=0
[ $# -gt 0 ] || set -- endpoint calls registrations kills
vm_boot server a b
vm_serve
vm_mount vers=4.2 a b
vm_root_all start-rdma a b
for case; do
    "$case"
done
vm_cost
report
