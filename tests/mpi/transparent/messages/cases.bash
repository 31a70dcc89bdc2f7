# shellcheck shell=bash disable=SC2154 # the tests set $name, $ranks and $cases
# Runs the cases of the program $name on each way of --transparent, with both fronts, and with
# libcairnmpi. The program prints "CASE: ok" for each. Its case `paused` prints that word, and waits for
# the file `go`; a rank is killed there.
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
# shellcheck source=tests/mpi/mpis/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../mpis/common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../backs.bash"

# expect_cases WHAT CASE...: the program may say in the file `waiting` what it has begun last.
expect_cases() {
    expect_code 0 "$1 $(cat "$work/waiting" 2>/dev/null)"
    [ "$(grep -v '^paused$' "$out")" = "$(printf '%s: ok\n' "${@:2}")" ] || fail "$1: the output is $(cat "$out")"
}

# over WAY PROGRAM
over() {
    fresh
    by_way "$1" run_transparent -n "$ranks" --interval off --restarts 0 -- "$2" "${cases[@]}"
    expect_cases "${2##*/}, $1" "${cases[@]}"
    ! has_fabric || expect_unsaid "$fallback" "$1"
}

# with_library SHARED_MEMORY
with_library() {
    fresh
    back=libcairnmpi CAIRN_SHARED_MEMORY=$1 run_on_back "$ranks" --interval off --restarts 0 -- "$program" "${cases[@]}"
    expect_cases "libcairnmpi, shared memory $1" "${cases[@]}"
}

# killed WAY RANK
killed() {
    fresh
    by_way "$1" begin_transparent -n "$ranks" --interval off -- "$program" paused
    await_text "$out" '^paused$'
    take_snapshot
    kill_program "$2"
    await_recoveries 1
    : >"$work/go"
    finish
    expect_cases "a kill, $1" paused
    expect_text "$notes" 'from snapshot' "a kill, $1"
}

# run_sections [SECTION...]
run_sections() {
    local section
    program=$(reachable "$tools/$name")
    [ $# -gt 0 ] || set -- lanes fabric companions mpich libcairnmpi kill
    for section; do
        echo "- $section"
        case $section in
        lanes | fabric | companions) over "$section" "$program" ;;
        mpich)
            mpi_compile mpich "$room/of_mpich" -O1 -D_GNU_SOURCE -w "$top/tests/mpi/transparent/messages/$name.c"
            over lanes "$room/of_mpich"
            ;;
        libcairnmpi) with_library 1; with_library 0 ;;
        kill) killed lanes 1; killed fabric 0 ;;
        *) fail "there is no section $section" ;;
        esac
    done
    report
}
