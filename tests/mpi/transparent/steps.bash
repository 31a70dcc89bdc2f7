# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# For the tests that lead plain_steps through its phases.
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

gates=$room/gates
phases=6
steps=("$(reachable "$tools/plain_steps")" "$gates" "$phases")

# A new run: no files, and all gates shut.
afresh() {
    echo "$1"
    what=$1
    fresh
    rm -rf "$gates" && mkdir "$gates"
    : >"$room/shown"
}

open_gates() {
    local phase
    for ((phase = 1; phase <= phases; phase++)); do
        : >"$gates/$phase"
    done
}

# Each `cairn run` of a run writes all of its output so far to $out.
collect_output() {
    cp "$out" "$room/shown"
}

# make_reference RANKS: the output and files under plain mpirun.
make_reference() {
    afresh "under mpirun"
    open_gates
    run "${as_user[@]}" mpirun "${raw[@]}" --oversubscribe --mca pml ob1 -n "$1" "${steps[@]}"
    [ "$code" -eq 0 ] || give_up "plain mpirun has failed with status $code"
    rm -rf "$room/reference" && cp -R "$work" "$room/reference" && cp "$out" "$room/reference.out"
}

# Lets the run finish. Its output and files are those of the reference.
expect_completion() {
    open_gates
    finish
    collect_output
    expect_code 0 "$what"
    diff "$room/reference.out" "$room/shown" || fail "$what: the output differs"
    diff -rq "$room/reference" "$work" || fail "$what: the files differ"
    expect_none_left "$what"
}
