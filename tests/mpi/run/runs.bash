# shellcheck shell=bash disable=SC2034,SC2154 # the variables are those of ../common.sh
# Read by the tests that have several runs in one directory.
plain_environment=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../transparent/common.sh"
export PATH=${cairn%/*}:$PATH
unset "${!SLURM_@}"

# section WHAT: begins with an empty directory. ./sim waits while the link hold-CASE exists.
section() {
    what=$1
    echo "- $what"
    fresh
    cat >"$work/sim" <<'END'
#!/bin/sh
case=${1:-${SEED:-$(head -n 1)}}
echo "$case" >>"starts-$case"
while [ -L "hold-$case" ]; do sleep 0.1; done
echo "result $case"
END
    chmod 755 "$work/sim"
}

# typed LINE [VARIABLE...]: runs it in the shell of a new session, which has inherited the variables.
typed() {
    run "${as_user[@]}" "${@:2}" setsid --wait bash -c "$1; exit"
}

# running CASE LINE [VARIABLE...]: the same until that case has begun.
running() {
    ln -s held "$work/hold-$1"
    begin "${as_user[@]}" "${@:3}" setsid --wait bash -c "$2; exit"
    until_true 30 test -s "$work/starts-$1" || give_up "$what: case $1 does not begin"
}

# The same, and stops that case. The rest of the line goes on.
stopped() {
    running "$@"
    ask_to_stop
    finish
    rm "$work/hold-$1"
}

# expect_case CASE FILE STARTS
expect_case() {
    [ "$(<"$2")" = "result $1" ] || fail "$what: ${2##*/} has '$(<"$2")' for case $1"
    expect_count "$work/starts-$1" . "$3"
}

expect_dirs() {
    [ "$(compgen -G "$work/cairn-*" | wc -l)" -eq "$1" ] || fail "$what: not $1 runs in: $(ls "$work")"
}

# Runs in other sessions get no signal when the test ends.
clean_up_more() {
    rm -f "$work"/hold-*
}
