#!/usr/bin/env bash
# An idle connection to a server outside the job is restored as closed. A program that cannot cope
# with that goes back, and a connection within the job is never closed.
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"
serve 127.0.0.1:0

begin_case "stops without the option" --script -- "$peers" pool "$server"
await_gate 1 && kill -USR1 "$pid"
await_text "$err" "cannot be saved: .* connected to $server.* add --close-connections .* starts from the beginning.*--own-restart$"
stop_and_resume && await_closed
open_gates 1 && await_gate 2
stop_and_resume && await_closed 2
open_gates 2
end_case continued 'gate 1' 'gate 2'
expect_text "$err" "$doubt" "$what"

begin_case "the reader of a stream" --script -- "$peers" reader "$server"
await_gate 1
stop_and_resume && await_closed
take_snapshot && take_snapshot && take_snapshot # the journal must still reach back to the start
kill_script && await_closed 2
open_gates 1 2
end_case repeated 'gate 1'
expect_lines "$out" "$what" 'the rest: second'
expect_text "$err" 'may take that for the end of its data' "$what"
expect_no_text "$err" "$doubt" "$what"

serve "$room/socket"
begin_case "a program that fails" --close-connections --keep 1 --script -- "$peers" brittle "$server"
await_gate 0 && take_snapshot
open_gates 0 && await_gate 1
take_snapshot && take_snapshot
kill_script && await_closed
open_gates 1 && await_gate 2
expect_text "$err" 'so it returns to snapshot 1, and they will not be closed again' "$what"
kill -USR1 "$pid" && await_text "$err" "connected to $server, which cannot be saved"
open_gates 2
end_case continued 'gate 0' 'gate 1' 'gate 2'

# shellcheck disable=SC2016 # for the inner shell
begin_case "two ranks with each other" --close-connections -n 2 -- sh -c '
    [ "$OMPI_COMM_WORLD_RANK" = 0 ] || exec "$peers" server 127.0.0.1:0 address
    until [ -s address ]; do sleep 0.1; done
    exec "$peers" pool "$(cat address)"'
await_gate 1
expect_unsaved_stop 'which cannot be saved'
report
