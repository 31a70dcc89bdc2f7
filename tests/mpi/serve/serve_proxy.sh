#!/usr/bin/env bash
# timeout: 120
# wide
# covers: src/extras/serve
# `cairn serve` behind a proxy: another prefix, answers that it keeps, and two servers, each of which
# gets every second request, until one is killed.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/serve_common.bash"
PATH=$PATH:/usr/sbin
command -v node >/dev/null || skip "no node here"
command -v nginx >/dev/null || skip "no nginx here"
has_serve || skip "built without libmicrohttpd"
dir=$room/dir
mkdir "$dir"
clean_up_more() { end_jobs_in "$dir"; }

mkdir "$room/data"
ln -s "$top/data/flights" "$room/data/flights"
printf 'a,b\nx\ty,"1,5"\n"say ""a\tb"", or not",2\n' >"$room/data/odd.csv"
printf 'city,people\nBonn,3\n' >"$room/small.csv"
"$cairn" data import "$dir/small.table" "$room/small.csv" >/dev/null || fail "the import ended with $?"
begin "$cairn" run --quiet -n 1 --dir "$dir" --interval off -- "$jobs/coord" --quiet
job=$pid
servers=() victim=
for name in one other; do
    "$cairn" serve --dir "$dir" --socket "$room/$name.sock" --listen 127.0.0.1:0 --prefix /cairn --max-age 600 \
        --programs "$jobs" --data "$room/data" >"$room/$name" 2>"$room/$name.err" &
    started+=($!)
    survivor=$victim victim=$!
    until_true 20 grep -q sock "$room/$name" || give_up "$name does not serve: $(cat "$room/$name.err")"
    servers+=("$(head -n 1 "$room/$name")")
done
until_true 30 "$cairn" kv --dir "$dir" put first 1 >/dev/null 2>&1 || give_up "the job does not answer"

# A port that is free now may be taken a moment later: then another one is tried.
port=
proxy() {
    port=$(node -e 'const s = require("net").createServer().listen(0, "127.0.0.1",
        () => { console.log(s.address().port); s.close(); })')
    cat >"$room/nginx.conf" <<TEXT
daemon off;
$([ "$(id -u)" -ne 0 ] || echo "user root;")
pid $room/nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path $room/tmp/body;
    proxy_temp_path $room/tmp/proxy;
    fastcgi_temp_path $room/tmp/fastcgi;
    uwsgi_temp_path $room/tmp/uwsgi;
    scgi_temp_path $room/tmp/scgi;
    proxy_cache_path $room/tmp/cache keys_zone=kept:1m;
    map \$http_cairn_read \$zone { # with a cache nginx would ask without If-None-Match
        weak kept;
        default off;
    }
    upstream cairn {
$(printf '        server %s;\n' "${servers[@]//@(http:\/\/|\/v1)/}")
    }
    server {
        listen 127.0.0.1:$port;
        location /cairn/ {
            proxy_pass http://cairn;
            proxy_set_header Host localhost;
            proxy_http_version 1.1;
            proxy_cache \$zone;
            proxy_read_timeout 600s;
        }
    }
}
TEXT
    nginx -e "$room/nginx.err" -c "$room/nginx.conf" 2>/dev/null &
    proxy=$!
    until_true 20 eval '[ -s "$room/nginx.pid" ] || ! kill -0 "$proxy" 2>/dev/null'
    [ -s "$room/nginx.pid" ] && started+=("$proxy")
}
shopt -s extglob
until_true 60 proxy || give_up "the proxy does not start: $(cat "$room/nginx.err")"

export SWAPS=20 TOKENS=$dir/serve.tokens SERVERS="${servers[*]}" VICTIM=$victim
ONE=http://127.0.0.1:$port/cairn/v1 OTHER=http://127.0.0.1:$port/cairn/v1 run node "$top/tests/mpi/serve/serve.mjs" \
    behind
expect_code 0 "behind a proxy"
cat "$out" "$err"
kill -QUIT "$proxy" && wait "$proxy"
end_server "$survivor"
"$cairn" stop "$dir" >/dev/null 2>&1
finish "$job"
report
