# shellcheck shell=bash
# For tests of `cairn check`. Source it after common.sh.
# shellcheck disable=SC2034,SC2154 # common.sh sets and reads these

# read_report FILE: sets $lines to a file with one line for each result, its cure included.
read_report() {
    lines=$1.lines show=$1
    sed -Ez 's/\n {24}/ /g; s/ +/ /g' "$1" >"$lines"
}

# expect_line VERDICT TOPIC [PATTERN]: all that is not ok must have a cure.
expect_line() {
    local cure='.* cure: [^ ]'
    [ "$1" != ok ] || cure=
    expect_text "$lines" "^$1 $2 .*${3-}$cure" "$what"
}

# expect_verdicts [PATTERN]: every line is ok but for these, and $code is that of the worst. What
# the kernel offers, and whether /tmp is in memory, depends on the machine.
expect_verdicts() {
    local status=0
    grep -E '^(weaker|impossible|not tried) ' "$lines" >"$lines.bad"
    if grep -Ev "^(weaker kernel|weaker directory DIR is in memory|${1:-weaker kernel})" "$lines.bad"; then
        fail "$what: the lines above are not ok"
    fi
    ! grep -q '^weaker' "$lines" || status=4
    ! grep -q '^impossible' "$lines" || status=1
    expect_code $status "$what"
}

# expect_trials HOSTS: of each mode that this build has.
expect_trials() {
    local mode modes=(named)
    [ ! -d "$build/libexec/cairn" ] || modes+=('named[+]files' transparent)
    for mode in "${modes[@]}"; do
        expect_line ok "$mode" "saved, killed and restored on $1 host"
    done
}

has_no_scratch() {
    ! compgen -G "$1/cairn-check-*" >/dev/null
}

# The removal may outlast a check that was killed, or that had to end in time.
expect_no_scratch() {
    local parent
    for parent; do
        until_true 20 has_no_scratch "$parent" || fail "$what: $(echo "$parent"/cairn-check-*) is left"
    done
}
