#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/companion/connections src/transparent/image/descriptors/sockets
# covers: src/command/supervisor/restart/connections.c
# The rarer cases of connections.sh.
#   connections_rare.sh [SECTION...]      default: all
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"
serve 127.0.0.1:0

ranks() {
    begin_case "two ranks and a spare" --close-connections --spares 1 -n 2 -- "$peers" pool "$server"
    await_gate 1 && await_text "$work/log1" 'gate 1'
    take_snapshot && kill_program 1 && await_closed
    open_gates 1 2
    end_case continued 'gate 1' 'gate 2'

    begin_case "ranks that ignore a missing reply" --spares 1 -n 2 -- "$peers" careless "$server"
    await_gate 1 && await_text "$work/log1" 'gate 1'
    stop_and_resume && await_closed
    open_gates 1
    finish
    expect_code 0 "$what"
    expect_lines "$work/log" "$what" 'gate 1' hello end
    expect_lines "$work/log1" "$what" 'gate 1' hello end
}

unanswered() {
    begin_case "a result that is only sent" --script -- "$peers" writer "$server"
    await_gate 1
    stop_and_resume && await_closed
    open_gates 1
    end_case repeated 'gate 1'
    until_true "$limit" test -L "$room/stored" || fail "$what: the server has not got it"

    begin_case "a reply that is awaited for ever" --script -- "$peers" stubborn "$server"
    await_gate 1
    stop_and_resume && await_closed
    open_gates 1
    end_case repeated 'gate 1'

    write_job <<'EOF'
exec 3<>"/dev/tcp/${server/://}"
echo hello >&3 && read -r -n 1 <&3
"$peers" brittle "$server"
EOF
    begin_case "a stop with unread data" --script -- "$job"
    await_gate 0
    expect_unsaved_stop 'and it has unread data'

    begin_case "a program that waits for data" --script -- "$peers" reader "$server"
    open_gates 1
    await "the warning" grep -q "connected to $server, and the program waits for data" "$dir/status/obstacle"
    kill_job
}

steps() {
    write_job <<'EOF'
echo "$(mpirun -n 1 sh -c 'file=$(mktemp); echo kept >>$file; "$peers" reader "$server"; cat $file; rm $file')"
EOF
    begin_case "a step reads a stream for its script" --script -- "$job"
    await_gate 1
    stop_and_resume && await_closed
    stop_and_resume && await_closed 2
    open_gates 1 2
    end_case repeated 'gate 1'
    expect_lines "$out" "$what" 'the rest: second' kept

    write_job <<'EOF'
echo "$(mpirun -n 1 "$peers" careless "$server")"
EOF
    begin_case "a step passes a missing reply on" --script -- "$job"
    await_gate 1
    stop_and_resume && await_closed
    open_gates 1
    end_case repeated 'gate 1' hello
    expect_lines "$out" "$what" 'the reply: hello'

    write_job <<'EOF'
"$peers" careless "$server"
exec 3<>"/dev/tcp/${server/://}"
EOF
    begin_case "only the next command connects again" --script -- "$job"
    await_gate 1
    stop_and_resume && await_closed
    open_gates 1
    end_case repeated 'gate 1' hello

    write_job <<'EOF'
exec 3<>"/dev/tcp/${server/://}"
echo stream >&3 && read -r line <&3
mpirun -n 1 true
"$peers" pool "$server"
cat <&3
EOF
    begin_case "a step relies on the snapshot" --close-connections --script -- "$job"
    await_gate 1
    stop_and_resume
    open_gates 1 2
    finish
    expect_code 66 "$what"
    expect_text "$err" 'needs a connection that was closed, and cannot go back .* --start-over' "$what"
}

# These programs lose data, but look like pools. The warning must outlast snapshots and resumes.
unseen() {
    begin_case "a reader that peeks" --script -- "$peers" peeker "$server"
    await_gate 1
    stop_and_resume && await_closed
    open_gates 1 && await_gate 3
    stop_and_resume
    open_gates 3
    end_case continued 'gate 1' 'gate 3'
    expect_text "$err" "$doubt" "$what"

    write_job <<<"mpirun -n 1 $peers skipper $server"
    begin_case "a step that skips a reply" --script -- "$job"
    await_gate 1
    stop_and_resume && await_closed
    open_gates 1
    end_case continued 'gate 1' ''
    expect_text "$err" "$doubt" "$what"

    begin_case "a snapshot that is never restored" --close-connections --script -- "$peers" pool "$server"
    await_gate 1 && take_snapshot
    open_gates 1 2
    end_case continued 'gate 1' 'gate 2'
    expect_no_text "$err" "$doubt" "$what"
}

# begin_connected WHAT COMMANDS: a script has a connection while it runs them, and needs it later.
begin_connected() {
    write_job <<'EOF'
gate() { echo "gate $1" >>log && until [ -L "$room/gate-$1" ]; do sleep 0.1; done; }
step() { mpirun -n 1 sh -c 'echo step >>log' 3<&-; }
date +%s%N >stamp0
exec 3<>"/dev/tcp/${server/://}"
echo hello >&3 && read -r line <&3
eval "$1"
read -r line <&3
echo "$line" >>log
EOF
    begin_case "$1" --script -- "$job" "$2"
    await_gate 1
}

# Without the option, no step keeps its script from going back.
way_back() {
    begin_connected "a step after the resume" 'gate 1; step; echo end >&3'
    stop_and_resume && await_closed
    open_gates 1
    end_case repeated 'gate 1' step

    begin_connected "a step after a lost request" 'gate 1; echo end >&3; step'
    stop_and_resume && await_closed
    open_gates 1
    end_case repeated 'gate 1' step

    begin_connected "a step between two stops" 'gate 1; step; gate 2; echo end >&3'
    stop_and_resume && await_closed
    open_gates 1 && await_gate 2
    stop_and_resume && await_closed 2
    open_gates 2
    end_case repeated 'gate 1' step 'gate 2'

    # shellcheck disable=SC2016 # for the script
    begin_connected "a step before the connection" \
        'exec 3<&-; step; exec 3<>"/dev/tcp/${server/://}"; echo a >&3; read <&3; gate 1; step; echo end >&3'
    stop_and_resume && await_closed
    open_gates 1
    end_case continued step 'gate 1' step

    begin_connected "a stop within a step" 'step; export -f gate; mpirun -n 1 bash -c "gate 1" 3<&-; echo end >&3'
    stop_and_resume
    open_gates 1
    end_case repeated step 'gate 1'
    expect_text "$err" 'could not be undone .* --close-connections' "$what"
}

# The step joins its script, so their connection is saved with both ends.
own_server() {
    write_job <<'EOF'
env -i room="$room" "$peers" server 127.0.0.1:0 address &
until [ -s address ]; do sleep 0.1; done
mpirun -n 1 "$peers" pool "$(cat address)"
kill $!
EOF
    begin_case "a step with its script" --close-connections --script -- "$job"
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
    begin_case "a server on another host" --script -- "$peers" pool "$server"
    await_gate 1
    as_user=("${far[@]}" "${user[@]}")
    stop_and_resume && await_closed
    mkdir "$room/addresses" && cp "$dir"/status/address-* "$room/addresses"
    open_gates 1 2
    end_case continued 'gate 1' 'gate 2'

    as_user=("${near[@]}" "${user[@]}")
    begin_case "a server on another host of the job" --close-connections --script -- "$peers" pool "$server"
    await_gate 1
    cp "$room"/addresses/* "$dir/status" # as a rank on that host has written them
    expect_unsaved_stop 'which cannot be saved'
}

[ $# -gt 0 ] || set -- ranks unanswered unseen steps way_back own_server hosts
for section; do "$section"; done
report
