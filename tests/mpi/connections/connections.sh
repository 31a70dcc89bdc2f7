#!/usr/bin/env bash
# A conversation with the outside is repeated or cut only with --close-connections.
# Connections within the job never count, and are never closed.
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"
serve 127.0.0.1:0

begin_case "a kill after a request" --script -- "$peers" caller "$server"
await_gate 1 && kill_program 0
expect_refusal 'since its start' 'gate 1'
run_transparent --interval off --script -- "$peers" caller "$server"
expect_code 66 "$what: the repeated line"
"${as_user[@]}" "$cairn" verify "$dir" >"$room/said" 2>&1
expect_text "$room/said" "connection to $server" "$what: cairn verify"
resume --force
expect_refusal 'since its start' 'gate 1'
open_gates 1 2
resume --close-connections
end_case repeated 'gate 1' 'gate 2'

new_case "a snapshot follows the request"
begin_transparent --interval 1h -n 2 -- "$peers" caller "$server"
await_gate 1 && await "the early snapshot" has_snapshot_above 0
kill_program 1 && await_recoveries 1
open_gates 1 && await_gate 2 && await "the second one" has_snapshot_above 1
open_gates 2
end_case continued 'gate 1' 'gate 2'

begin_case "a stop with an idle connection" --script -- "$peers" pool "$server"
await_gate 1 && kill -USR1 "$pid"
await_text "$err" "cannot be saved: .* connected to $server.* needs --close-connections"
stop_and_resume
expect_refusal 'at or after snapshot' 'gate 1'
expect_text "$err" "warning: the last snapshot has the connection to $server as closed" "$what"
resume --close-connections && await_closed
open_gates 1 && await_gate 2
stop_and_resume && await_closed 2
open_gates 2
end_case continued 'gate 1' 'gate 2'

begin_case "the reader of a stream" --close-connections --script -- "$peers" reader "$server"
await_gate 1 && take_snapshot
kill_script && await_closed
open_gates 1 2
expect_finding 'may have taken that for the end of its data'

# send_row: the test is the job's client, and keeps the connection as $link.
send_row() {
    await_text "$out" '^[0-9]'
    exec {link}<>"/dev/tcp/127.0.0.1/$(<"$out")"
    echo row >&"$link"
}

begin_case "a kill after a client has got its answer" --script -- "$peers" clerk 127.0.0.1:0
send_row && cat <&"$link" >/dev/null && exec {link}<&-
await_gate 1 && kill_program 0
server='its client 127.0.0.1:[0-9]*' expect_refusal 'since its start' row 'gate 1'

begin_case "a kill after a client that has not waited" --script -- "$peers" collector 127.0.0.1:0
send_row && exec {link}<&-
open_gates 0 && await_gate 1 && kill_program 0
server='its client 127.0.0.1:[0-9]*' expect_refusal 'since its start' row 'gate 1'

new_case "a snapshot follows the client"
begin_transparent --interval 1h --script -- "$peers" clerk 127.0.0.1:0
send_row && cat <&"$link" >/dev/null && exec {link}<&-
await_gate 1 && await "the early snapshot" has_snapshot_above 0
kill_script
open_gates 1
end_case continued row 'gate 1'

begin_case "a program calls itself" --script -- "$peers" hermit unused
await_gate 1 && kill_script
open_gates 1
end_case repeated 'gate 1'

begin_case "a program calls its child, which is exiting" --script -- "$peers" mourner unused
await_gate 1 && kill_script
open_gates 1
end_case repeated 'gate 1'

has_begun_again() {
    [ -s "$work/stamp0" ] && ! cmp -s "$room/stamp" "$work/stamp0"
}

# shellcheck disable=SC2016 # for the inner shell
begin_case "two ranks with each other" -n 2 -- sh -c '
    [ "$OMPI_COMM_WORLD_RANK" = 0 ] || exec "$peers" server 127.0.0.1:0 address
    until [ -s address ]; do sleep 0.1; done
    exec "$peers" pool "$(cat address)"'
await_gate 1 && kill_program 0 && await_recoveries 1
await "the new ranks" has_begun_again && await_gate 1
expect_unsaved_stop 'which cannot be saved'
report
