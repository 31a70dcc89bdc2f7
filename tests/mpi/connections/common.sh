# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests of connections to the outside, instead of ../script/common.sh, which it includes.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../script/common.sh"

[ -x /usr/bin/python3 ] || skip "there is no /usr/bin/python3"
export room peers=$room/peers
{ echo '#!/usr/bin/python3 -S' && cat "$top/tests/mpi/connections/peers.py"; } >"$peers" && chmod a+rx "$peers"

# serve ADDRESS [PREFIX...]: starts a server outside the job, and sets $server to its address.
serve() {
    rm -f "$room/address"
    "${@:2}" "$peers" server "$1" "$room/address" 2>/dev/null {leash}>&- &
    started+=($!)
    disown
    until_true "$limit" test -s "$room/address" || give_up "there is no server"
    server=$(<"$room/address")
    export server
}

new_case() {
    what=$1
    echo "- $what"
    fresh
    rm -f "$room"/gate-* "$room/stamp"
}

# begin_case WHAT OPTION... -- COMMAND...
begin_case() {
    new_case "$1"
    begin_transparent --interval off "${@:2}"
}

open_gates() {
    local number
    for number; do ln -s open "$room/gate-$number"; done
}

await_gate() {
    await "gate $1" grep -qx "gate $1" "$work/log"
    [ -e "$room/stamp" ] || cp "$work/stamp0" "$room/stamp"
}

# await_closed [COUNT]: so many restores have closed the connection.
await_closed() {
    await_text "$err" "finds its connection to $server closed. What it has sent there is not undone" "${1:-1}"
}

# end_case continued|repeated LINE...: the lines are those of the log, but for its last one.
end_case() {
    local how=repeated
    finish
    expect_code 0 "$what"
    printf '%s\n' "${@:2}" end | diff - "$work/log" || fail "$what: the log differs"
    ! cmp -s "$room/stamp" "$work/stamp0" || how=continued
    [ "$how" = "$1" ] || fail "$what: the program has $how its work"
}

# resume OPTION...
resume() {
    "${as_user[@]}" "$cairn" resume "$@" "$dir" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# expect_refusal WHEN LINE...: the run ends for its conversation, and the log still has these lines.
expect_refusal() {
    finish
    expect_code 66 "$what"
    expect_text "$err" "has had a connection to $server $1.* Add --close-connections" "$what"
    printf '%s\n' "${@:2}" | diff - "$work/log" || fail "$what: the log was rolled back"
}

# expect_finding PATTERN: the program has needed a connection that was closed.
expect_finding() {
    finish
    expect_code 88 "$what"
    expect_text "$err" "NOT EXACT: .*$server.*$1" "$what"
}

# expect_unsaved_stop REASON: a connection prevents the last snapshot.
expect_unsaved_stop() {
    "${as_user[@]}" "$cairn" stop --force "$dir" >"$room/said" 2>&1
    expect_text "$room/said" "no last snapshot was taken: .* connected to .*, $1" "$what"
    finish
    expect_code 85 "$what"
}
