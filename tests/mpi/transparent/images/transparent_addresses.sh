#!/usr/bin/env bash
# A program that talks to itself on its host's addresses is saved, also on a host that lacks them.
# The two hosts are network namespaces.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
PATH=$PATH:/usr/sbin:/sbin
[ -x /usr/bin/python3 ] || skip "there is no /usr/bin/python3"
if ! command -v ip >/dev/null || ! unshare --net true 2>/dev/null; then
    skip "only root can make networks, with iproute2"
fi
user=("${as_user[@]}")
declare -A network_of

on() {
    nsenter --net --target "${network_of[$1]}" -- "${@:2}"
}

for host in old new; do
    # shellcheck disable=SC2016 # for the inner shell
    setpriv --pdeathsig KILL unshare --net sh -c 'ip link set lo up && : >"$0" && exec sleep infinity' \
        "$room/$host" {leash}>&- &
    network_of[$host]=$!
    started+=($!)
    disown
    until_true 10 test -e "$room/$host" || give_up "no network"
done
on old ip link add net type veth peer name other netns "${network_of[new]}" &&
    on old ip address add 10.79.9.1/24 dev net && on old ip link set net up &&
    on new ip address add 10.79.9.2/24 dev other && on new ip link set other up || give_up "no addresses"
addresses=(10.79.9.1)
if on old ip address add fd79::1/64 dev net nodad && on old ip address add fe80::79/64 dev net nodad; then
    addresses+=(::ffff:10.79.9.1 fd79::1 fe80::79%net)
else
    left_out "this kernel has no IPv6"
fi
cp "$top/tests/mpi/transparent/images/plain_addresses.py" "$room/"

# begin_on HOST [PROGRAM ARG...]
begin_on() {
    local program=("${@:2}")
    [ $# -gt 1 ] || program=(/usr/bin/python3 "$room/plain_addresses.py" "${addresses[@]}")
    as_user=(nsenter --net --target "${network_of[$1]}" -- "${user[@]}")
    begin_transparent -n 1 --interval off -- "${program[@]}"
}

# go ROUND [WORD...]
go() {
    echo "${*:2}" >"$room/go" && mv "$room/go" "$work/go-$1"
}

stop() {
    kill -TERM "$pid" && finish
    expect_code 85 "$what"
    expect_unsaid 'cannot be saved' "$what"
}

# serve HOST PORT...: a server on these ports greets each client. Sets $server.
serve() {
    rm -f "$room/serves"
    nsenter --net --target "${network_of[$1]}" -- /usr/bin/python3 -c 'import select, socket, sys
listeners = [socket.create_server(("", int(port))) for port in sys.argv[2:]]
open(sys.argv[1], "w").close()
clients = []
while True:
    clients.append(select.select(listeners, [], [])[0][0].accept()[0])
    clients[-1].sendall(b"a server outside")' "$room/serves" "${@:2}" {leash}>&- &
    server=$!
    started+=("$server")
    until_true 10 test -e "$room/serves" || give_up "$what: no server"
}

end_server() {
    kill "$server" && wait "$server"
}

what="a kill on the first host"
begin_on old
await_text "$out" '^ready 1' && take_snapshot
kill_program 0 && await_recoveries 1
go 1 && await_text "$out" '^ready 2'
stop

what="a listener's port is taken on the new host"
serve new 7001
begin_on new && finish
expect_code 66 "$what"
expect_text "$err" 'a TCP socket at 0.0.0.0:7001, and something else has taken that port' "$what"
end_server

what="the new host, while the old one serves the program's ports and another"
serve old 7000 7001 8000
begin_on new
go 2 10.79.9.1 8000 && await_text "$out" '^ready 3'
expect_text "$out" '^a server outside$' "$what"
expect_no_text "$err" warning "$what"

what="a snapshot after the move"
take_snapshot
kill_program 0 && await_recoveries 1
go 3 && await_text "$out" '^ready 4'
stop
end_server

what="back on the first host"
begin_on old
go 4 && go 5 end && finish
expect_code 0 "$what"
expect_text "$out" '^done$' "$what"

what="a connection to another process of the host"
fresh
serve old 8000
begin_on old /usr/bin/python3 -c 'import signal, socket
outside = socket.create_connection(("10.79.9.1", 8000))
print(outside.recv(99).decode(), flush=True)
signal.pause()'
await_text "$out" '^a server outside' && kill -USR1 "$pid"
await_text "$err" 'cannot be saved: .* is a TCP socket connected to 10.79.9.1:8000\. A stop saves it'
kill_job
report
