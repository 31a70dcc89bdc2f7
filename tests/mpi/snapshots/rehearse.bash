# shellcheck shell=bash disable=SC2034
# What the tests of `cairn rehearse` share.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
mkdir "$room/work" && cd "$room/work" || exit 1
walk=$tools/program_walk

expect_no_litter() {
    ! compgen -G 'rehearsal-*' >/dev/null && ! compgen -G 'cairn-*' >/dev/null && [ ! -e .cairn.rehearsal ] ||
        fail "$1: left behind: $(ls)"
}

# rehearses STATUS WHAT ARGUMENTS...
rehearses() {
    run "$cairn" rehearse -n 2 "${@:3}"
    cat "$err" "$out" >"$room/both"
    show=$room/both
    expect_code "$1" "$2"
    expect_no_litter "$2"
}
