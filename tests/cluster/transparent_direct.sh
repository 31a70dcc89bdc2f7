#!/usr/bin/env bash
# timeout: 900
# covers: src/transparent/fabric src/transparent/guest src/transparent/port src/transparent/remote
# The lane between hosts (docs/internals/direct.md) under plain_storm, which checks every byte.
# `bash transparent_direct.sh NAME...` runs only those of the functions at the end, and KILLS=N
# makes `kills` longer. tests/sites/direct.sh does so, and runs those that have to wait.
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
has_fabric || skip "this build has no libfabric"
# shellcheck source=../mpi/transparent/storm.bash
. "$(dirname "$0")/../mpi/transparent/storm.bash"
# shellcheck source=transparent/nodes.sh
. "$(dirname "$0")/transparent/nodes.sh"
nodes=(stone moss fern reed slate)
limit=30
repeated='messages between ranks [0-9] and [0-9] are sent again'
port_range=(--mpirun-args '-x FI_TCP_PORT_LOW_RANGE=20000 -x FI_TCP_PORT_HIGH_RANGE=20099')
unset FI_PROVIDER
small_disk 2g && dir=$room/small/run # snapshots are frequent

# new_run WHAT 'HOST:SLOTS...' OPTION... -- PROGRAM ARG...
new_run() {
    what=$1
    echo "- $what"
    fresh && rm -rf "$dir"
    begin_on_hosts "${@:2}"
}

# new_storm WHAT OPTION...: ranks 0 and 1 have a lane in shared memory too.
new_storm() {
    new_run "$1" 'stone:2 moss:1' --interval 0.2 "${@:2}" -- "${storm[@]}"
    await_rounds
}

# finish_run MOST: at most so many lines report the fallback, and unless that is 0 at least one.
# Each rank may have its own, since equal ones are merged only between two snapshots.
finish_run() {
    local lines
    end_storm "$what"
    lines=$(grep -c "$fallback" "$err")
    ((lines <= $1 && (lines > 0) == ($1 > 0))) || fail "$what: $lines warnings"
    (($1 > 0)) || expect_no_text "$err" "$repeated" "$what"
    until_true 30 is_empty head "${nodes[@]}" || fail "$what: processes are left"
}

# --- the programs' sockets ---

# sockets HOST COMMAND-NAME OPTION...: a line for each TCP socket of such processes.
sockets() {
    on "$1" ss --tcp --numeric --processes --no-header --oneline "${@:3}" | grep -F "\"$2\""
}

# What the programs have sent on all hosts, and what their companions have.
bytes_sent() {
    local host
    for host in "${nodes[@]}"; do
        on "$host" ss --tcp --numeric --processes --oneline --info
    done | awk -F '"' 'match($0, /bytes_sent:[0-9]+/) { sum[$2] += substr($0, RSTART + 11, RLENGTH - 11) }
        END { printf "%.0f %.0f\n", sum["plain_storm"], sum["cairn-companion"] }'
}

# The handshakes are over, and the programs send a hundred times as much as their companions.
is_direct() {
    local before after direct relayed
    read -ra before <<<"$(bytes_sent)"
    await_rounds
    read -ra after <<<"$(bytes_sent)"
    direct=$((after[0] - before[0])) relayed=$((after[1] - before[1]))
    ((direct > 100000 && direct > 100 * relayed))
}

expect_direct() {
    until_true 1 is_direct || give_up "$what: the messages do not go directly"
}

has_no_endpoint() {
    ! sockets stone plain_storm --all && ! sockets moss plain_storm --all
}

# ports HOST [--listening]: the programs' own.
ports() {
    sockets "$1" plain_storm "${@:2}" | awk '{ sub(/.*:/, "", $4); print $4 }' | sort -u
}

# Nothing reaches the program on moss by the connections that it has.
drop_frames() {
    local port
    for port in $(ports moss); do
        on moss iptables -A INPUT -p tcp --dport "$port" -j DROP
    done
}

reset_connections() {
    local port
    for port in $(ports moss); do
        on moss ss --kill --tcp "sport = :$port" >/dev/null
    done
}

# --- deaths ---

# Sets $programs. A program has a child of the same name while it starts its guest.
has_three_programs() {
    local id name
    programs=()
    for id in $(for name in "${nodes[@]}"; do below "${host_of[$name]}"; done); do
        { read -r name <"/proc/$id/comm"; } 2>/dev/null && [ "$name" = plain_storm ] && programs+=("$id")
    done
    [ ${#programs[@]} -eq 3 ]
}

kill_any_program() {
    local programs
    until_true 10 has_three_programs || give_up "$what: there are ${#programs[@]} programs"
    must_kill "${programs[RANDOM % 3]}"
}

# survive COUNT 'HOST:SLOTS...' OPTION...
survive() {
    new_run "$1 kills on $2 ${*:3}" "$2" --interval 0.05 "${@:3}" -- "${storm[@]}"
    kill_often "$1" kill_any_program
    expect_direct
    expect_deaths "$1" "$what"
    finish_run 0
}

# In place and by relaunch in turn. No host has slots for all three ranks.
kills() {
    local left=${KILLS:-5} count
    while ((left > 0)); do
        count=$((left < 12 ? (left + 1) / 2 : 6))
        survive "$count" 'stone:2 moss:2 fern:2 reed:2 slate:2' --spares "$count"
        expect_no_text "$err" 'restart [0-9]' "$what"
        left=$((left - count))
        count=$((left < 6 ? left : 6))
        ((count == 0)) || survive "$count" 'stone:1 moss:1 fern:1'
        left=$((left - count))
    done
}

# --- other launches ---

# resume 'HOST:SLOTS...' ARGUMENT...: after the loss of all processes.
resume() {
    fail_all
    begin_on_hosts "$1" --interval 0.2 -- "${storm[@]}" "${@:2}"
}

moves() {
    new_storm "a job moves to one host and back, and loses and regains the fabric"
    expect_direct && await_snapshot && await_snapshot
    resume stone:3
    await_rounds && await_snapshot
    has_no_endpoint >/dev/null || fail "$what: an endpoint on one host"
    resume 'moss:1 stone:2'
    expect_direct && await_snapshot && await_snapshot
    CAIRN_FABRIC=off resume 'stone:2 moss:1'
    await_rounds && await_snapshot
    has_no_endpoint >/dev/null || fail "$what: an endpoint although it is off"
    resume 'stone:1 moss:1 fern:1'
    expect_direct
    finish_run 0
}

# The frames are dropped, so the snapshot has those messages only in the sender's image.
sender_is_away() {
    local place
    new_run "a sender that is outside MPI repeats its pieces" 'stone:2 moss:1' --interval off -- "${storm[@]}" away
    expect_direct
    : >"$work/enough"
    await "the receiver" test -e "$work/away"
    drop_frames
    : >"$work/send"
    await "the sender" test -e "$work/sent"
    snapshot_on_hosts
    fail_all
    heal moss
    : >"$work/receive"
    cp -a "$dir" "$dir.saved" && cp "$room/shown" "$room/shown.saved"
    for place in 'stone:2 moss:1' stone:3; do
        rm -rf "$dir" "$work/received" && cp -a "$dir.saved" "$dir"
        cp "$room/shown.saved" "$room/shown"
        begin_on_hosts "$place" --interval off -- "${storm[@]}" away
        finish_run 0
        expect_text "$err" 'restarted from snapshot' "$what"
    done
}

programs_in_turn() {
    local turn
    # shellcheck disable=SC2016 # for the inner shell
    new_run "three programs in turn, each with a lane" 'stone:2 moss:1' --interval 0.2 -- \
        sh -c 'for turn in 1 2 3; do "$0" "$1.$turn" || exit; done' "${storm[@]}"
    for turn in 1 2 3; do
        expect_direct
        [ "$turn" != 2 ] || kill_often 1 kill_any_program
        : >"$work/enough.$turn"
        await_text "$out" '^all messages came' "$turn"
    done
    finish
    expect_code 0 "$what"
    expect_no_text "$err" "$fallback" "$what"
}

# --- faults of the network ---

no_provider() {
    CAIRN_FABRIC=nonesuch new_storm "an unknown provider" --interval off
    finish_run 1
    expect_text "$err" "$fallback.*nonesuch" "$what"
}

no_library() {
    local library
    library=$(realpath "$(ldconfig -p | awk '$1 == "libfabric.so.1" { print $NF; exit }')")
    on moss mount --bind /dev/null "$library"
    new_storm "one host cannot load libfabric"
    finish_run 1
    on moss umount "$library"
    expect_text "$err" "$fallback.*libfabric.so.1" "$what"
}

has_fallen_back() {
    grep -q "$fallback" "$err"
}

is_settled() {
    has_fallen_back || is_direct
}

# A pair returns to the lane after its first failure, and leaves it after the second. A reset may go
# unnoticed if no frame is under way, so there can be more than two.
resets() {
    local count=0
    new_storm "the connections are reset"
    expect_direct
    until has_fallen_back; do
        ((++count < 20)) || give_up "$what: no pair leaves the lane"
        reset_connections
        await_rounds
        await "the handshakes" is_settled
    done
    await_rounds && await_snapshot
    finish_run 4
    expect_text "$err" "$repeated" "$what"
    expect_text "$err" 'ranks [01] and 2 go through the companions' "$what"
}

# sent_between HOST OTHER-HOST COMMAND-NAME: the bytes that such processes have sent there.
sent_between() {
    sockets "$1" "$3" --info dst "$2" |
        awk 'match($0, /bytes_sent:[0-9]+/) { sum += substr($0, RSTART + 11, RLENGTH - 11) }
        END { printf "%.0f\n", sum }'
}

# carries COMMAND-NAME OTHER-NAME HOST OTHER-HOST: the first sends ten times as much as the other.
carries() {
    local first other
    first=$(sent_between "$3" "$4" "$1") other=$(sent_between "$3" "$4" "$2")
    await_rounds
    first=$(($(sent_between "$3" "$4" "$1") - first)) other=$(($(sent_between "$3" "$4" "$2") - other))
    ((first > 100000 && first > 10 * other))
}

# cut_pair WHAT iptables-TARGET...: the firewall is between ranks 0 and 1, whose companions pass it.
cut_pair() {
    local way
    new_run "$1" 'stone:1 moss:1 fern:1' --interval 0.2 "${port_range[@]}" -- "${storm[@]}"
    expect_direct
    on moss iptables -A INPUT -p tcp -s stone --dport 20000:20099 -j "${@:2}"
    await_text "$err" 'messages between ranks 0 and 1 are sent again'
    await_text "$err" 'messages between ranks 0 and 1 go through the companions.*firewall'
    for way in 'stone fern' 'fern stone' 'moss fern' 'fern moss'; do
        # shellcheck disable=SC2086 # two hosts
        await "the lane from ${way/ / to }" carries plain_storm cairn-companion $way
    done
    await "the companions' way" carries cairn-companion plain_storm stone moss
    await_snapshot
    expect_no_text "$err" 'messages between (hosts|ranks . and 2)' "$what"
    heal moss
    kill_often 1 kill_any_program
    expect_direct
    finish_run 2
}

pair_is_rejected() {
    cut_pair "a firewall begins to reject the frames of one pair" REJECT --reject-with tcp-reset
}

frames_vanish() {
    cut_pair "a firewall begins to drop the frames of one pair" DROP
}

# filtered WHAT iptables-TARGET...
filtered() {
    on moss iptables -A INPUT -p tcp --dport 20000:20099 -j "${@:2}"
    new_storm "$1" "${port_range[@]}"
    await_text "$err" "$fallback"
    await_rounds
    finish_run 3
    heal moss
}

ports_drop() {
    filtered "a firewall drops connections" DROP
}

ports_reject() {
    filtered "a firewall rejects connections" REJECT --reject-with tcp-reset
}

strangers() {
    local port bytes
    new_storm "strangers connect to an endpoint"
    expect_direct
    port=$(ports moss --listening)
    for bytes in 0 1 17 100000; do
        # shellcheck disable=SC2016 # for the shell on the host
        on moss bash -c 'exec 3>"/dev/tcp/moss/$0" && { head -c "$1" /dev/urandom >&3 2>/dev/null || true; }' \
            "$port" "$bytes" || fail "$what: no connection"
    done
    on moss timeout "$patience" "$tools/program_stranger" 10.78.1.3 "$port" || fail "$what: no frames were sent"
    await_rounds
    expect_direct
    finish_run 0
}

make_hosts
[ $# -gt 0 ] || set -- kills moves sender_is_away programs_in_turn no_provider no_library resets \
    pair_is_rejected strangers
for scenario; do
    "$scenario"
done
report
