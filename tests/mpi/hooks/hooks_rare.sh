#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/companion/hook.c
# The slower cases of hooks.sh, as an ordinary user: a real database client, a step, and hooks that
# take long or hang.
# shellcheck source=tests/mpi/hooks/common.sh
. "$(dirname "$0")/common.sh"

bin=$(compgen -G '/usr/lib/postgresql/*/bin/initdb' | tail -n 1) bin=${bin%/*}
[ -n "$bin" ] || skip "there is no PostgreSQL"
/usr/bin/python3 -c 'import psycopg2' 2>/dev/null || skip "there is no psycopg2"
data=$room/data
port=$(/usr/bin/python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
mkdir "$data" && give "$data"
as_server=("${ordinary[@]}" env -C "$data")
"${as_server[@]}" "$bin/initdb" --no-sync --no-locale -E UTF8 -A trust -U test "$data" >/dev/null ||
    give_up "no database"
"${as_server[@]}" "$bin/postgres" -D "$data" -k "$data" -h 127.0.0.1 -p "$port" -F 2>"$room/server.log" {leash}>&- &
postgres=$!
started+=("$postgres")
export PGHOST=127.0.0.1 PGPORT=$port PGUSER=test PGDATABASE=postgres
until_true "$limit" "$bin/pg_isready" || show=$room/server.log give_up "the server does not start"

carry "a session with a temporary table" --close-connections --script -- "$holder" postgres

write_job <<'EOF'
mpirun -n 1 "$holder" postgres
EOF
begin_held "a step" --interval off --hook "$hook" --script -- "$job"
open_gates 0 && await_gate 1
stop_and_resume
open_gates 1 2 3
end_case continued "${results[@]}"

# A rank without heartbeats would be replaced after a second.
begin_held "a slow hook" --interval off --hook "$hook" --spares 1 -n 2 -- "$holder" postgres
open_gates 0 && await_gate 1
# shellcheck disable=SC2016 # for the hook
fault hook-save '[ "$CAIRN_HOOK_RANK" = 0 ] || sleep 6'
take_snapshot
open_gates 1 2 3
end_case continued "${results[@]}"
expect_unsaid 'recovered in place|; restart |is lost' "$what"

begin_held "a hook that hangs" --close-connections --interval off --hook "$hook" --hook-timeout 5 -- "$holder" postgres
open_gates 0 && await_gate 1 && take_snapshot
fault hook-save 'sleep 1000' && stop_run --force "$dir"
show=$room/said expect_text "$room/said" 'no last snapshot was taken: .*did not end within 5 s' "$what"
mend && fault hook-restore 'sleep 1000' && resume_run && finish
expect_text "$err" 'restore. has failed .*did not end within 5 s.* It is kept' "$what"
mend && resume_run --without hook --without hook-timeout && finish # nothing would regain the session
expect_text "$err" 'so it needs --hook. It is kept' "$what"
open_gates 1 2 3 && begin_transparent --close-connections --interval off --hook "$hook" -- "$holder" postgres
end_case continued "${results[@]}"

kill -INT "$postgres" && wait "$postgres"
forget_started "$postgres"
report
