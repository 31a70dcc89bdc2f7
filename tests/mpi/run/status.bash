# shellcheck shell=bash
# For tests of `cairn status`. Source it after common.sh.
# shellcheck disable=SC2154 # common.sh sets these

# status_shows DIR PATTERN: the JSON matches, without its white space outside of strings.
status_shows() {
    "$cairn" status --json "$1" | sed 's/^ *//; s/": /":/' | tr -d '\n' >"$room/json"
    grep -Eq -- "$2" "$room/json"
}

await_status() {
    until_true 30 status_shows "$1" "$2" || show=$room/json give_up "$what: the status does not come to '$2'"
}

# expect_status DIR PATTERN...
expect_status() {
    local pattern
    status_shows "$1" .
    for pattern in "${@:2}"; do
        show=$room/json expect_text "$room/json" "$pattern" "$what"
    done
}

# expect_report DIR PATTERN...: the same for the text.
expect_report() {
    local pattern
    "$cairn" status "$1" >"$room/report" || fail "$what: exit status $?"
    for pattern in "${@:2}"; do
        show=$room/report expect_text "$room/report" "$pattern" "$what"
    done
}

# A number above 0.
positive='(0\.0*[1-9]|[1-9])[0-9.e-]*'
# shellcheck disable=SC2034 # for the tests
has_lost_work="\"snapshot\":[1-9][0-9]*,\"seconds_lost\":$positive"
