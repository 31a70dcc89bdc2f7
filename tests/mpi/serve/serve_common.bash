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
