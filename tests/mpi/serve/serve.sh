#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/extras/serve src/command/client
# `cairn serve`: each path with each method, and what the six constraints of REST ask for. One job,
# which dies in between.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/serve_common.bash"
command -v node >/dev/null || skip "no node here"
has_serve || skip "built without libmicrohttpd"
dir=$room/dir
mkdir "$dir"
clean_up_more() { end_jobs_in "$dir"; }

one='' other='' third=''
# serve NAME OPTION...: its process id is in $NAME, its addresses are in $room/NAME
serve() {
    local name=$1
    shift
    : >"$room/$name" # or the addresses of an earlier server may be taken for this one's
    "$cairn" serve --dir "$dir" --timeout "$((10 * slowness))" "$@" >"$room/$name" 2>"$room/$name.err" &
    started+=($!)
    printf -v "$name" %s "$!"
    until_true 20 grep -q sock "$room/$name" || give_up "$name does not serve: $(cat "$room/$name.err")"
}

begin "$cairn" run --quiet -n 2 --dir "$dir" --interval off -- "$jobs/coord" --quiet
job=$pid
until_true 30 "$cairn" kv --dir "$dir" put first 1 >/dev/null 2>&1 || give_up "the job does not answer"
mkdir "$room/data"
ln -s "$top/data/flights" "$room/data/flights"
printf 'city,people\nBonn,3\n' >"$room/small.csv"
"$cairn" data import "$dir/small.table" "$room/small.csv" >/dev/null || fail "the import ended with $?"
printf 'a,b\nx\ty,"1,5"\n"say ""a\tb"", or not",2\n' >"$room/data/odd.csv"
touch "$room/data/notes.md"
serve one --listen 127.0.0.1:0 --programs "$jobs" --data "$room/data"
# Each lock of a session is taken, also when several are asked for at one time of its clock.
LD_PRELOAD=$tools/preload_coarse.so \
    serve other --listen 127.0.0.1:0 --socket "$room/other.sock" --prefix /cairn/ --hosts a.example --timeout 3600
export TOKENS=$dir/serve.tokens ONE OTHER ONE_PID=$one SOCKET=$dir/serve.sock
ONE=$(head -n 1 "$room/one") OTHER=$(sed 's/v1/cairn&/;s/cairnv1/cairn\/v1/;q' "$room/other")

# With these tools, each response is checked against the OpenAPI document.
web=$build/openapi
[ -e "$web/node_modules/openapi-fetch" ] || web=

echo "- paths, methods, rights, deployments; two servers that share nothing but the job"
for part in running deployments stores jobs; do
    WEB=$web run node "$top/tests/mpi/serve/serve.mjs" "$part"
    expect_code 0 "with a job: $part"
    cat "$out" "$err"
done

echo "- transactions over tables"
for table in north south; do
    "$cairn" kv --dir "$dir" table create "$table" --eager --primary || fail "table $table"
done
CAIRN=$cairn WEB=$web run node "$top/tests/mpi/serve/serve.mjs" tables
expect_code 0 "transactions over tables"
cat "$out" "$err"

echo "- what RFC 9110 and RFC 9112 ask of a server"
WEB=$web run node "$top/tests/mpi/serve/serve.mjs" protocol
expect_code 0 "the protocol"
cat "$out" "$err"

if [ -n "$web" ]; then
    WEB=$web run node "$top/tests/mpi/serve/serve.mjs" described
    expect_code 0 "OpenAPI"
    cat "$out" "$err"
else
    left_out "no validator of OpenAPI here"
fi

echo "- cairn kv, list and stop from another machine"
export CAIRN_TOKEN
CAIRN_TOKEN=$(awk '$1 == "run" { print $2 }' "$TOKENS")
"$cairn" kv --url "$ONE" watch far/ --prefix --count 1 --from 1 >"$room/watched" &
watch=$!
started+=("$watch")
run "$cairn" kv --url "$OTHER" put far/a 1
expect_code 0 "put elsewhere"
run "$cairn" kv --url "$ONE" lock far -- sh -c 'echo "token $CAIRN_LOCK_TOKEN"'
expect_text "$out" '^token [0-9]+$' "a lock elsewhere"
wait "$watch" || fail "the watch ended with $?"
expect_text "$room/watched" 'put.far/a.1$' "a watch elsewhere"
run "$cairn" list --url "$ONE"
expect_code 0 "list elsewhere"
run "$cairn" kv --url "$ONE" get none
expect_code 1 "no such key elsewhere"
id=$(curl -sS --unix-socket "$SOCKET" --json '{"program": "heat", "arguments": ["--steps", "1000000"], "interval": 0.1}' \
    http://localhost/v1/jobs | sed 's/.*"id":"\([0-9a-f]*\)".*/\1/')
until_true 30 eval '"$cairn" list --url "$ONE/jobs/$id" 2>/dev/null | grep -q " yes$"' || fail "no snapshot of a job elsewhere"
run "$cairn" kv --url "$ONE/jobs/$id" put its/own 1
expect_code 0 "put into the store of another job elsewhere"
[ "$(curl -sS --unix-socket "$SOCKET" "http://localhost/v1/jobs/$id/keys/its/own")" = 1 ] || fail "it is in another store"
run "$cairn" stop --url "$ONE/jobs/$id"
expect_code 0 "stop another job elsewhere"
expect_text "$out" "/jobs/$id: stopped$" "stop another job elsewhere"
for how in --json --quick; do
    run "$cairn" list $how --url "$ONE/jobs/$id"
    "$cairn" list $how --quick "$dir/jobs/$id" | cmp -s - "$out" || show=$out fail "list $how is another one elsewhere"
done
# The session of who held a lock can go on when somebody has taken the lock away.
run "$cairn" kv --url "$ONE" lock far -- curl -sS --unix-socket "$SOCKET" -X DELETE http://localhost/v1/locks/far
expect_text "$out" '"revision"' "a lock is taken away"
expect_no_text "$err" 'forgotten' "a lock is taken away"
CAIRN_TOKEN=wrong run "$cairn" kv --url "$ONE" get far/a
expect_code 69 "without a token"
expect_text "$err" 'wants a token' "without a token"

echo "- requests over the limits, while the server gets hardly more memory"
# 48 MiB: 512 connections take 32 MiB, and the bodies of the 64 clients would take 55 MiB.
prlimit --pid "$one" --as=$((($(awk '$1 == "VmSize:" { print $2 }' "/proc/$one/status") + 49152) * 1024)):
run node "$top/tests/mpi/serve/serve.mjs" full
expect_code 0 "over the limits"
cat "$out" "$err"
prlimit --pid "$one" --as=unlimited:

if command -v chromium >/dev/null; then
    echo "- the page, in a browser: a job loses a process"
    limit=120 run node "$top/tests/mpi/serve/serve_page.mjs" "$ONE" "$(awk '$1 == "run" { print $2 }' "$TOKENS")" "$dir"
    expect_code 0 "the page"
    cat "$out" "$err"
else
    left_out "no browser here"
fi

echo "- a server that is killed has lost nothing, and its socket is taken over"
must_kill "$one"
wait "$one" 2>/dev/null
serve one --idle 1
[ "$(wc -l <"$room/one")" -eq 1 ] || show=$room/one fail "it listens where nobody has told it to"
[ "$(curl -sS --unix-socket "$SOCKET" http://localhost/v1/keys/kept)" = "for all" ] || fail "the key is gone"

if [ "$(id -u)" -eq 0 ] && has_ordinary_user "$cairn"; then
    echo "- the Unix socket is for its user, even if others can reach it"
    chmod 755 "$dir" && chmod 666 "$SOCKET"
    [ "$("${ordinary[@]}" curl -sS -o /dev/null -w '%{http_code}' --unix-socket "$SOCKET" \
        http://localhost/v1/keys/kept)" = 401 ] || fail "another user is let in"
fi

echo "- connections without a request end"
run node "$top/tests/mpi/serve/serve.mjs" idle
expect_code 0 "idle connections"
cat "$out" "$err"

echo "- a server that is stopped ends its streams and tunnels, and responds to waiting requests"
serve third --listen 127.0.0.1:0 --socket "$room/third.sock"
THIRD=$(head -n 1 "$room/third") THIRD_PID=$third run node "$top/tests/mpi/serve/serve.mjs" shutdown
expect_code 0 "the shutdown"
cat "$out" "$err"
wait "$third" || fail "cairn serve ended with status $?"

echo "- the job ends: what is on disk is served"
run "$cairn" stop --url "$OTHER"
expect_code 0 "stop elsewhere"
finish "$job"
run "$cairn" stop --url "$OTHER"
expect_code 0 "stop again elsewhere"
expect_text "$out" 'nothing to stop: the run is done$' "stop again elsewhere"
run node "$top/tests/mpi/serve/serve.mjs" ended
expect_code 0 "without a job"
cat "$out" "$err"

echo "- wrong usage, and an end by a signal"
run "$cairn" serve --dir "$dir" --listen nowhere
expect_code 2 "no address"
expect_text "$err" "^cairn: serve: --listen nowhere: ADDRESS:PORT is needed" "no address"
run "$cairn" serve --dir "$room/none"
expect_code 1 "no folder"
run "$cairn" serve --dir "$dir" --prefix cairn
expect_code 2 "a prefix that nobody asks for"
run "$cairn" serve --dir "$dir" --programs "$room/none"
expect_code 2 "no folder of programs"
run "$cairn" serve --dir "$dir" --socket "$room/small.csv"
expect_code 74 "a file in the place of the socket"
expect_text "$room/small.csv" Bonn "a file in the place of the socket"
taken=${OTHER#http://}
run "$cairn" serve --dir "$dir" --listen "${taken%%/*}"
expect_code 75 "a second server on one socket"
end_server "$one"
end_server "$other"
[ ! -e "$SOCKET" ] || fail "the socket is left behind"
report
