#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/companion/connections src/transparent/image/descriptors/sockets
# covers: src/foundation/rundir/conversations.c src/transparent/companion/early.c
# The rarer cases of connections.sh.
#   connections_rare.sh [SECTION...]      default: all
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"
serve 127.0.0.1:0

ranks() {
    begin_case "a spare after a request" --spares 2 -n 2 -- "$peers" caller "$server"
    await_gate 1 && await_text "$work/log1" 'gate 1' && take_snapshot
    kill_program 1 && await_recoveries 1
    open_gates 1 && await_gate 2
    kill_program 0
    expect_refusal 'at or after snapshot 1' 'gate 1' 'gate 2'

    begin_case "a spare with the option" --close-connections --spares 1 -n 2 -- "$peers" pool "$server"
    await_gate 1 && await_text "$work/log1" 'gate 1'
    take_snapshot && kill_program 1 && await_closed 1
    open_gates 1 2
    end_case continued 'gate 1' 'gate 2'
}

# begin_script WHAT OPTION... <<EOF: the script has the functions `gate` and `call`.
begin_script() {
    write_job <<'EOF'
gate() { echo "gate $1" >>log && until [ -L "$room/gate-$1" ]; do sleep 0.1; done; }
call() { echo hello >"/dev/tcp/${server/://}"; }
export -f gate call
date +%s%N >stamp0
EOF
    cat >>"$job"
    begin_case "$@" --script -- "$job"
}

programs() {
    if cc -static -xc -o "$room/static" - 2>/dev/null <<<"#include <arpa/inet.h>
        int main(void) { struct sockaddr_in to = {AF_INET, htons(${server#*:}), {htonl(INADDR_LOOPBACK)}};
        return connect(socket(AF_INET, SOCK_STREAM, 0), (void *)&to, sizeof to); }"; then
        chmod a+rx "$room/static"
        begin_script "a static program, and a kill of everything" <<<"$room/static && gate 1"
        await_gate 1 && kill_job
        resume
        expect_refusal '' 'gate 1'
    else
        left_out "a static program: there is no static C library"
    fi

    cp "$BASH" "$room/squeue"
    begin_script "a command of the batch system" <<<"$room/squeue -c call && gate 1; echo end >>log"
    await_gate 1 && kill_script
    open_gates 1
    end_case repeated 'gate 1'

    begin_script "--own-restart" --own-restart <<<'[ -e log ] || { call; gate 1; }; echo end >>log'
    await_gate 1 && kill_program 0
    end_case repeated 'gate 1'
}

unix_sockets() {
    mkdir "$room/ssh-session"
    serve "$room/ssh-session/agent.1"
    begin_script "a helper of the session, a socket of the job, and one without a listener" <<'EOF'
ask() { /usr/bin/python3 -S -c 'import socket, sys; socket.socket(socket.AF_UNIX).connect_ex(sys.argv[1])' "$1"; }
"$peers" server own address &
until [ -s address ]; do sleep 0.1; done
ask "$server" && ask own
kill $! && wait
ask own
gate 1
echo end >>log
EOF
    await_gate 1 && kill_script
    open_gates 1
    end_case repeated 'gate 1'

    serve "$room/socket"
    begin_case "a short request through a Unix socket" --script -- "$peers" caller "$server"
    await_gate 1 && kill_program 0
    expect_refusal 'since its start' 'gate 1'

    begin_case "a Unix socket" --script -- "$peers" pool "$server"
    await_gate 1
    stop_and_resume
    expect_refusal 'at or after snapshot' 'gate 1'
    serve 127.0.0.1:0
}

needed() {
    begin_case "a result that is only sent" --close-connections --script -- "$peers" writer "$server"
    await_gate 1
    stop_and_resume && await_closed 1
    open_gates 1
    expect_finding 'has not tried again'

    begin_script "only the next command connects again" --close-connections <<<"$peers careless $server; call"
    await_gate 1
    stop_and_resume && await_closed 1
    open_gates 1
    expect_finding 'has not tried again'

    begin_case "a stop while the program waits for data" --script -- "$peers" waiter "$server"
    await_gate 1
    stop_and_resume
    expect_refusal 'at or after snapshot' 'gate 1'
    resume --close-connections
    expect_finding 'while it was in use'
    expect_lines "$work/log" "$what" 'gate 1' reset end
}

steps() {
    begin_script "a killed step" <<<'mpirun -n 1 bash -c "call; gate 1"; echo end >>log'
    await_gate 1 && in_step 1 kill_program 0
    expect_refusal 'since its start' 'gate 1'
    open_gates 1
    resume --close-connections
    end_case continued 'gate 1'

    # The script would roll its own file back before the step is launched.
    begin_script "a step after a kill of everything" <<'EOF'
mpirun -n 1 bash -c 'call; gate 1' &
until [ -L "$room/gate-0" ]; do sleep 0.1; done
echo late >other
wait
EOF
    await_gate 1
    open_gates 0 && await_text "$work/other" late
    kill_job
    resume
    expect_refusal 'since its start' 'gate 1'
    expect_lines "$work/other" "$what" late

    begin_script "a step that has ended" <<<'mpirun -n 1 bash -c call; gate 1; echo end >>log'
    await_gate 1 && kill_script
    open_gates 1
    end_case continued 'gate 1'

    begin_script "a step that goes back with its script" <<'EOF'
/usr/bin/python3 -S -c 'import os, socket, sys
held = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 16)  # NETLINK_GENERIC
os.system(sys.argv[1])' 'mpirun -n 1 "$peers" caller "$server"'
EOF
    open_gates 1 && await_gate 2 && kill_program 0
    expect_refusal 'since its start' 'gate 1' 'gate 2'
    expect_text "$err" 'step 1 has had a connection' "$what"
}

# The step joins its script, so their connection is saved with both ends.
own_server() {
    write_job <<'EOF'
env -i room="$room" "$peers" server 127.0.0.1:0 address &
until [ -s address ]; do sleep 0.1; done
mpirun -n 1 "$peers" pool "$(cat address)"
kill $!
EOF
    begin_case "a step with its script" --script -- "$job"
    await_gate 1
    stop_and_resume
    open_gates 1 2
    end_case continued 'gate 1' 'gate 2'
    expect_no_text "$err" 'finds its connection' "$what"
}

# The hosts are two network namespaces.
hosts() {
    local host user=("${as_user[@]}") networks=()
    PATH=$PATH:/usr/sbin:/sbin
    if ! command -v ip >/dev/null || ! unshare --net true 2>/dev/null; then
        left_out "other hosts: only root can make networks, with iproute2"
        return
    fi
    for host in near far; do
        # shellcheck disable=SC2016 # for the inner shell
        unshare --net sh -c 'ip link set lo up && : >"$0" && exec sleep infinity' "$room/$host" {leash}>&- &
        networks+=($!) started+=($!)
        disown
        until_true "$limit" test -e "$room/$host" || give_up "no network"
    done
    local near=(nsenter --net --target "${networks[0]}" --) far=(nsenter --net --target "${networks[1]}" --)
    "${near[@]}" ip link add near type veth peer name far netns "${networks[1]}"
    "${near[@]}" sh -c 'ip address add 10.79.8.1/24 dev near && ip link set near up' || give_up "no address"
    "${far[@]}" sh -c 'ip address add 10.79.8.2/24 dev far && ip link set far up' || give_up "no address"
    serve 10.79.8.2:0 "${far[@]}"

    as_user=("${near[@]}" "${user[@]}")
    begin_case "a call of another host" --script -- "$peers" caller "$server"
    await_gate 1 && kill_program 0
    expect_refusal 'since its start' 'gate 1'

    new_case "a connection that its server has closed"
    open_gates 2
    begin_transparent --interval 1h --script -- "$peers" keeper "$server"
    await_gate 1 && await "the early snapshot" has_snapshot_above 0
    kill_script
    open_gates 1
    end_case continued 'gate 1' second

    begin_case "a server on another host" --close-connections --script -- "$peers" pool "$server"
    await_gate 1
    as_user=("${far[@]}" "${user[@]}")
    stop_and_resume && await_closed 1
    mkdir "$room/addresses" && cp "$dir"/status/address-* "$room/addresses"
    open_gates 1 2
    end_case continued 'gate 1' 'gate 2'

    as_user=("${near[@]}" "${user[@]}")
    begin_case "a server on another host of the job" --close-connections --script -- "$peers" pool "$server"
    await_gate 1
    cp "$room"/addresses/* "$dir/status" # as a rank on that host has written them
    expect_unsaved_stop 'which cannot be saved'

    serve 10.79.8.2:53 "${far[@]}"
    begin_script "a name server, and a network without a route" <<'EOF'
call
server=10.79.9.2:80 call
gate 1
echo end >>log
EOF
    await_gate 1 && kill_script
    open_gates 1
    end_case repeated 'gate 1'
}

[ $# -gt 0 ] || set -- ranks programs unix_sockets needed steps own_server hosts
for section; do "$section"; done
report
