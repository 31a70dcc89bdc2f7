# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests in which another job uses the same files, instead of common.sh.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# `gate NAME` in a job prints the name, and waits for `pass NAME`.
export gates=$room/gates
gate() {
    echo "at $1"
    until [ -e "$gates/$1" ]; do sleep 0.05; done
}
export -f gate

pass() {
    local name
    for name; do : >"$gates/$name"; done
}

begin_case() {
    what=$1
    fresh
    rm -rf "$gates" && mkdir "$gates"
}

# other FILE LINE: the other job appends it.
other() {
    # shellcheck disable=SC2016 # for the inner shell
    "${as_user[@]}" sh -c 'echo "$1" >>"$0"' "$@"
}

resume() {
    run "${as_user[@]}" "$cairn" resume "$dir"
}
