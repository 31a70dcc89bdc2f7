# shellcheck shell=bash disable=SC2034
# What the tests of --final-snapshot share.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
cd "$room" || exit 1
walk=$tools/program_walk

# extends WHAT STEP OPTIONS PROGRAM SHORT LONG [WORD...]
extends() {
    local what=$1 step=$2 options program=$4 short=$5 long=$6 dir=${1// /-}
    read -ra options <<<"$3"
    shift 6
    run "$cairn" run -n 3 --dir "$dir-whole" -- "$program" "$long" "$@"
    expect_text "$out" '^(result|checksum) ' "$what"
    cp "$out" expected
    run "$cairn" run -n 3 --dir "$dir" --final-snapshot "${options[@]}" -- "$program" "$short" "$@"
    expect_code 0 "$what"
    expect_text "$err" "^cairn: final snapshot [0-9]+$step; to extend" "$what"
    expect_no_text "$err" 'warning: .*(final|FINAL)' "$what"
    cp "$err" finished
    saves=$(sed -n 's/^saves //p' "$err")
    run "$cairn" run -n 3 --dir "$dir-more" --from "$dir" -- "$program" "$long" "$@"
    expect_code 0 "$what, extended"
    expect_text "$err" 'restarted from snapshot' "$what, extended"
    cmp -s "$out" expected || fail "$what: $(cat "$out") instead of $(cat expected)"
}

# is_not_taken WHAT CAUSE ARGUMENTS...: the run succeeds, and says so even with --quiet.
is_not_taken() {
    run "$cairn" run -n 2 --dir "${1// /-}" --quiet --final-snapshot "${@:3}"
    expect_code 0 "$1"
    expect_text "$out" '^result ' "$1"
    expect_text "$err" "warning: the final snapshot was NOT taken: .*$2" "$1"
    expect_text "$err" 'NO FINAL SNAPSHOT' "$1"
    ! has_committed "${1// /-}" || fail "$1: a snapshot is committed"
}
