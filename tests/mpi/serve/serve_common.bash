# shellcheck shell=bash disable=SC2154
# Shared by the tests that start `cairn serve`. Source it after common.sh.

# The build's configuration decides, so that a server that crashes fails its test.
has_serve() {
    grep -q '^CAIRN_MICROHTTPD_FOUND:INTERNAL=1$' "$build/CMakeCache.txt"
}

# end_server PID: the server must still be alive, and must exit with status 0 on SIGTERM.
end_server() {
    kill -TERM "$1" 2>/dev/null
    wait "$1" || fail "cairn serve ended with status $?"
}

# serve_for_browser [DIR]: starts `cairn serve` as $server. It prints $address, which is $root and $key.
serve_for_browser() {
    : >"$room/address"
    "$cairn" serve "$@" >"$room/address" 2>"$room/server.err" &
    server=$!
    started+=("$server")
    until_true 20 grep -Eq '^http://127.0.0.1:[0-9]+/#token=[0-9a-f]{32}$' "$room/address" ||
        show=$room/server.err give_up "the server prints no address"
    address=$(head -n 1 "$room/address")
    # shellcheck disable=SC2034 # for the caller
    root=${address%/*} key=${address#*=}
}

# end_resumed DIR: a run that a server has resumed is no child of the test.
end_resumed() {
    [ ! -d "$1/serve.resume" ] || timeout 60 "$cairn" stop "$1" >/dev/null 2>&1
}
