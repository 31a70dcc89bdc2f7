#!/usr/bin/env bash
# --url over https: `cairn serve` behind nginx, which ends TLS. Everything listens on 127.0.0.1. The
# certificate is verified, and the token goes nowhere but to the URL's host.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
PATH=$PATH:/usr/sbin
for tool in nginx openssl; do
    command -v $tool >/dev/null || skip "no $tool here"
done
grep -q '^CAIRN_MICROHTTPD_FOUND.*=1' "$CAIRN_BUILD/CMakeCache.txt" || skip "built without libmicrohttpd"
grep -q '^CAIRN_CURL_FOUND.*=1' "$CAIRN_BUILD/CMakeCache.txt" || skip "built without libcurl"
dir=$room/dir

begin "$cairn" run --quiet -n 1 --dir "$dir" --interval off -- "$jobs/coord" --quiet
job=$pid
until_true 30 "$cairn" kv --dir "$dir" put first 1 || give_up "the job does not respond"
"$cairn" serve --dir "$dir" --listen 127.0.0.1:0 --prefix /cairn >"$room/addresses" 2>"$room/server" &
started+=($!)
until_true 20 grep -q sock "$room/addresses" || give_up "no server: $(cat "$room/server")"
plain=$(head -n 1 "$room/addresses")
backend=$(grep -o '127.0.0.1:[0-9]*' <<<"$plain")
CAIRN_TOKEN=$(awk '$1 == "run" { print $2 }' "$dir/serve.tokens")
export CAIRN_TOKEN

declare -A valid_for=([server]=IP:127.0.0.1 [other]=DNS:other.invalid)
for name in server other; do # self-signed
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -subj "/CN=$name" \
        -addext "subjectAltName=${valid_for[$name]}" -keyout "$room/$name.key" -out "$room/$name.pem" \
        2>"$room/why" || give_up "no certificate: $(cat "$room/why")"
done

# TLS is on $port, and with the certificate of another host on $misnamed. No request may ever reach
# $trap. If one of the ports is taken, nginx exits.
start_proxy() {
    port=$((20000 + RANDOM % 10000)) trap=$((port + 1)) misnamed=$((port + 2))
    cat >"$room/nginx.conf" <<TEXT
daemon off;
master_process off;
pid $room/nginx.pid;
events {}
http {
    access_log off;
$(printf "    %s_temp_path $room/nginx-temp;\n" client_body proxy fastcgi uwsgi scgi)
    server {
        listen 127.0.0.1:$port ssl;
        ssl_certificate $room/server.pem;
        ssl_certificate_key $room/server.key;
        location /cairn/ {
            proxy_pass http://$backend;
            proxy_http_version 1.1;
            proxy_set_header Host localhost;
            proxy_set_header Upgrade \$http_upgrade;
            proxy_set_header Connection upgrade;
        }
        location /moved/ {
            return 307 http://127.0.0.1:$trap/;
        }
    }
    server {
        listen 127.0.0.1:$misnamed ssl;
        ssl_certificate $room/other.pem;
        ssl_certificate_key $room/other.key;
        access_log $room/trapped;
    }
    server {
        listen 127.0.0.1:$trap;
        access_log $room/trapped;
        return 403;
    }
}
TEXT
    nginx -e "$room/nginx.err" -c "$room/nginx.conf" 2>/dev/null &
    proxy=$!
    until_true 20 has_started_or_ended
    [ -s "$room/nginx.pid" ] && started+=("$proxy")
}
has_started_or_ended() {
    [ -s "$room/nginx.pid" ] || ! kill -0 "$proxy" 2>/dev/null
}
until_true 60 start_proxy || give_up "nginx does not start: $(cat "$room/nginx.err")"
url=https://127.0.0.1:$port/cairn

# refused STATUS TEXT URL: by kv, which upgrades its connection, and by list, which does not.
refused() {
    run "$cairn" kv --url "$3" --timeout $((10 * slowness)) put refused 1
    expect_code "$1" "kv: $2"
    expect_text "$err" "$2" kv
    run "$cairn" list --url "$3"
    expect_code "$1" "list: $2"
    expect_text "$err" "$2" list
}
# reaches WHAT URL
reaches() {
    run "$cairn" kv --url "$2" --timeout $((10 * slowness)) get first
    expect_text "$out" '^1$' "kv: $1"
    run "$cairn" list --url "$2"
    expect_code 0 "list: $1"
}

echo "- the certificate is verified"
unset CURL_CA_BUNDLE SSL_CERT_FILE SSL_CERT_DIR
refused 69 'certificate is not trusted' "$url"
CURL_CA_BUNDLE=$room/other.pem refused 69 'certificate is not trusted' "$url"
CURL_CA_BUNDLE=$room/missing.pem refused 69 'cannot read the certificate authorities' "$url"
SSL_CERT_FILE=$room/server.pem reaches SSL_CERT_FILE "$url"
export CURL_CA_BUNDLE=$room/server.pem
reaches CURL_CA_BUNDLE "$url/v1/"
CURL_CA_BUNDLE=$room/other.pem refused 69 "certificate is not trusted: .*name.*127.0.0.1" "https://127.0.0.1:$misnamed"

echo "- wrong URLs and tokens"
refused 69 'not a URL' "https://user@127.0.0.1:$port/cairn"
refused 69 'TLS handshake failed' "https://$backend"
CAIRN_TOKEN=wrong refused 69 'wants a token' "$url"
CAIRN_TOKEN=$CAIRN_TOKEN$'\r\nOther: header' refused 69 'must be one line' "$url"
run "$cairn" kv --url "$url/v1/jobs/0123456789abcdef" get first
expect_code 69 "another job"
expect_text "$err" 'no such job' "another job"
run "$cairn" kv --dir "$dir" get refused
expect_code 1 "a write that was refused"

echo "- neither a proxy variable nor a redirect takes the token elsewhere"
export {http,https,all}_proxy="http://127.0.0.1:$trap" no_proxy='' NO_PROXY=''
reaches "https with a proxy variable" "$url"
reaches "http with a proxy variable" "$plain"
run "$cairn" list --url "https://127.0.0.1:$port/moved"
expect_code 1 "list: a redirect"
expect_text "$err" 'HTTP status 307' "list: a redirect"
run "$cairn" kv --url "https://127.0.0.1:$port/moved" --timeout 0.2 get first
expect_code 75 "kv: a redirect"
[ ! -s "$room/trapped" ] || show=$room/trapped fail "a request has gone elsewhere"

echo "- requests and responses of many TLS records, a watch and a lock"
kv() {
    "$cairn" kv --timeout $((30 * slowness)) "$@"
}
kv --url "$url" watch large/ --prefix --from 1 --count 12 >"$room/watched" &
watch=$!
started+=("$watch")
for i in {10..21}; do
    openssl rand -base64 24000 | tr -d '\n' | kv --url "$url" put "large/$i" - >/dev/null || fail "put large/$i"
done
kv --dir "$dir" list large/ >"$room/local"
[ "$(wc -c <"$room/local")" -eq $((12 * 32010)) ] || fail "the values are not complete"
kv --url "$url" list large/ | cmp -s - "$room/local" || fail "list differs over https"
wait "$watch" || fail "the watch has ended with status $?"
cut -f 3- "$room/watched" | cmp -s - "$room/local" || fail "the watch differs over https"
run "$cairn" kv --url "$url" lock report -- "$cairn" kv --url "$url" get cairn/lock/report
expect_code 0 "a lock"
expect_text "$out" '^process [0-9]+ on ' "a lock"

echo "- stop"
run "$cairn" stop --url "$url"
expect_code 0 "stop"
expect_text "$out" ': stopped$' "stop"
finish "$job"
report
