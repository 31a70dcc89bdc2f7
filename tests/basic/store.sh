#!/usr/bin/env bash
# What Paxos has chosen, and what two-phase commit has written to replicated tables, outlives a
# killed job. The REST server shows it.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

what="the store" dir=$work/cairn-coord

start_store() {
    start cairn run -n 3 -- coord --quiet
    await "$what" cairn kv --dir "$dir" put ready yes
}

kv() {
    must cairn kv --dir "$dir" "$@"
}

start_store
kv put colour blue
kv table create cash --eager --primary
kv table create savings --eager --primary
kv txn 'add cash/ann -30' 'add savings/ann 30' --explain
expect_said 'two-phase commit'

what="the store of a killed job"
kill_job
start_store
kv get colour
expect_said '^blue$'
kv --table cash get ann
expect_said '^-30$'
kv --table savings get ann
expect_said '^30$'

what="the REST server"
if ! command -v curl >/dev/null; then
    left_out "$what: there is no curl"
elif ! cairn help serve >/dev/null 2>&1; then
    left_out "$what: the build has found no libmicrohttpd"
else
    "${as_user[@]}" cairn serve --dir "$dir" --socket rest.sock >"$room/server" 2>&1 </dev/null &
    started+=($!)
    await_text "$room/server" rest.sock
    must curl --silent --show-error --noproxy '*' --unix-socket rest.sock http://localhost/v1/keys/colour
    expect_said '^blue$'
fi
must cairn stop
finish
expect_code 0 "the end of the store"
report
