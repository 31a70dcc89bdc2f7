#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/companion/connections src/transparent/image/descriptors/sockets
# Clients of a real PostgreSQL through kills and stops: SQLAlchemy's pool connects again, and gives
# the result of a plain run. psql has lost its session, and does not end with status 0.
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"

bin=$(compgen -G '/usr/lib/postgresql/*/bin/initdb' | tail -n 1) bin=${bin%/*}
[ -n "$bin" ] || skip "there is no PostgreSQL"
/usr/bin/python3 -c 'import psycopg2, sqlalchemy' 2>/dev/null || skip "there is no SQLAlchemy with psycopg2"
data=$room/data
port=$(/usr/bin/python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
mkdir "$data" && give "$data"
as_server=("${ordinary[@]}" env -C "$data")
"${as_server[@]}" "$bin/initdb" --no-sync --no-locale -E UTF8 -A trust -U test "$data" >/dev/null ||
    give_up "no database"
"${as_server[@]}" openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test \
    -keyout server.key -out server.crt 2>/dev/null
"${as_server[@]}" "$bin/postgres" -D "$data" -k "$data" -h 127.0.0.1 -p "$port" -F -l 2>"$room/server.log" {leash}>&- &
postgres=$!
started+=("$postgres")
export PGHOST=$data PGPORT=$port PGUSER=test PGDATABASE=postgres
until_true "$limit" "$bin/pg_isready" || show=$room/server.log give_up "the server does not start"

# It waits at its last gate with a connection that it then only closes.
cat >"$room/client.py" <<'EOF'
import os, sqlalchemy, time
print(time.time_ns(), file=open("stamp0", "w"))
engine = sqlalchemy.create_engine("postgresql+psycopg2://", pool_pre_ping=True)
total = 0
for gate in 1, 2, 3:
    with engine.begin() as link:
        total += link.execute(sqlalchemy.text(f"select sum(n) from generate_series(1, {total + 5}) n")).scalar()
    print(total, f"gate {gate}", sep="\n", file=open("log", "a"))
    while not os.path.islink(f"{os.environ['room']}/gate-{gate}"):
        time.sleep(0.05)
engine.dispose()
print("end", file=open("log", "a"))
EOF
client=(/usr/bin/python3 "$room/client.py")
open_gates 1 2 3
"${as_user[@]}" "${client[@]}" || give_up "the plain run fails"
mapfile -t plain < <(head -n -1 "$work/log")

# pool WHAT INTERRUPTION... : one for each gate.
pool() {
    local gate=0 how
    begin_case "$1" --close-connections --script -- "${client[@]}"
    for how in "${@:2}"; do
        await_gate $((++gate))
        if [ "$how" = kill ]; then take_snapshot && kill_script; else stop_and_resume; fi
        await_closed "$gate"
        open_gates "$gate"
    done
    end_case continued "${plain[@]}"
}

server=$data/.s.PGSQL.$port
pool "a pool on a Unix socket" kill stop kill
PGHOST=127.0.0.1 server=127.0.0.1:$port
PGSSLMODE=disable pool "a pool on TCP" stop stop stop
PGSSLMODE=require pool "a pool on TLS" stop kill stop

cat >"$room/session.sql" <<'EOF'
\! date +%s%N >stamp0
create temporary table numbers as select generate_series(1, 50) n;
\! echo gate 1 >>log; until [ -L "$room/gate-1" ]; do sleep 0.1; done
select sum(n) from numbers \g | cat >>log
\! echo end >>log
EOF
begin_case "psql with a temporary table" --close-connections --script -- "$bin/psql" -XAtq -f "$room/session.sql"
await_gate 1
stop_and_resume && await_closed
open_gates 1
finish
[ "$code" != 0 ] || fail "$what: it has ended with status 0"

begin_case "psql within a query" --script -- "$bin/psql" -Xc 'select pg_sleep(10000)'
await_text "$err" "connected to $server, and the program waits for data"
kill_job

kill -INT "$postgres" && wait "$postgres"
forget_started "$postgres"
report
