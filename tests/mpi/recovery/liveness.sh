#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/rank/membership src/protocols/detector src/protocols/heartbeat
# covers: src/command/supervisor/monitor
# A rank that blocks on a file or gets no CPU time is not declared failed, be it the leader or not.
# The liveness sockets of a job on one host listen on loopback, in the range of ports that is asked for.
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir
heat=("$jobs/heat" --size 60 --steps 3000 --work 100)

# start OPTION...: a job of three ranks that lasts until let_go
start() {
    rm -rf "$dir"
    STALL=$room/stall LD_PRELOAD=$tools/preload_stall.so LINGER_TIMES=1000 \
        begin_lasting 100 "$cairn" run -n 3 --dir "$dir" --interval 0.2 "$@" -- "${heat[@]}"
    until_true 30 has_committed "$dir" || give_up "$*: no snapshot"
}

# stall RANK MODE TEXT: see preload/stall.c
stall() {
    echo "- rank $1 is $2 while it writes to $3"
    echo "$*" >"$room/stall"
    until_true 20 test ! -e "$room/stall" || fail "$*: the write never ended"
}

survived() {
    let_go
    finish
    expect_code 0 "$1"
    expect_deaths 0 "$1"
    expect_no_text "$err" 'lost' "$1"
}

# "ADDRESS PORT" of the sockets of process id $1 that the table /proc/net/$2 lists in state $3.
sockets_of() {
    local inodes address state inode
    inodes=$(readlink "/proc/$1"/fd/*)
    while read -r _ address _ state _ _ _ _ _ inode _; do
        [[ $state != "$3" || $inodes != *"socket:[$inode]"* ]] || echo "${address%:*} $((16#${address#*:}))"
    done <"/proc/net/$2"
}

CAIRN_LIVENESS_PORTS=21000-21999 start --survive
for rank in $(ranks_of "$pid"); do
    sockets_of "$rank" udp 07 >"$room/udp"
    sockets_of "$rank" tcp 0A >"$room/tcp"
    expect_text "$room/udp" '^0100007F 21[0-9]{3}$' "the socket for probes"
    expect_text "$room/tcp" "^$(cat "$room/udp")\$" "the listening socket"
done
stall 1 blocked /status/
stall 0 blocked /log-
survived "survive mode"

start --spares 1
stall 0 blocked /status/
stall 2 starved /status/
survived "recovery in place"

echo "- wrong settings"
heat=("$jobs/heat" --size 60 --steps 2)
for ports in 5 0-4 9-8 1-65536 1-2x; do
    CAIRN_LIVENESS_PORTS=$ports run "$cairn" run -n 1 --survive --dir "$room/ports-$ports" -- "${heat[@]}"
    [ "$code" -ne 0 ] || fail "ports $ports: accepted"
    expect_text "$err" "CAIRN_LIVENESS_PORTS: not a range of ports.*: $ports" "ports $ports"
done
CAIRN_LIVENESS_INTERFACE=none0 run "$cairn" run -n 1 --survive --dir "$room/interface" -- "${heat[@]}"
expect_code 0 "no such interface"
expect_text "$err" 'no liveness sockets.*CAIRN_LIVENESS_INTERFACE' "no such interface"
report
