#!/usr/bin/env bash
# One seed of ../script_random.sh: runs its script plainly and then disturbed, and compares the two.
#
#   seed.sh SEED
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/script/random/draw.bash
. "$(dirname "$0")/draw.bash"
# shellcheck source=tests/mpi/script/random/generate.bash
. "$(dirname "$0")/generate.bash"
# shellcheck source=tests/mpi/script/random/plan.bash
. "$(dirname "$0")/plan.bash"
# shellcheck source=tests/mpi/script/random/disturb.bash
. "$(dirname "$0")/disturb.bash"
# shellcheck source=tests/mpi/script/random/hazards.bash
. "$(dirname "$0")/hazards.bash"

seed=$1
gates=$room/gates
digest=$(reachable "$tools/plain_digest")
err=$room/errors
history=()
limit=30
export LC_ALL=C

explain_failure() {
    echo "--- seed $seed: cairn run ${options[*]} -- ./job.sh $(redirections '>')"
    printf '%s\n' "${script[@]}" | cat -n
    echo "--- its actions"
    printf '    %s\n' "${history[@]}"
    echo "--- Cairn's last lines"
    tail -n 15 "$err" "$dir/log/mpirun.log"
    echo "--- repeat it with: FIRST=$seed COUNT=1${WITHOUT:+ WITHOUT=\"$WITHOUT\"} tests/mpi/script/script_random.sh"
    [ -z "${KEEP-}" ] || { mkdir -p "$KEEP" && cp -a "$room" "$KEEP/$seed-${room##*-}"; }
}
trap '[ "$failures" -eq 0 ] || [ "$BASHPID" -ne $$ ] || explain_failure; clean_up' EXIT

# redirections OPERATOR: those of the script's command.
redirections() {
    local merge=
    [ "$errors" = separate ] || merge=' 2>&1'
    echo "${has_input:+<words }$1$output_name$merge"
}

# Both runs begin under the same path, which symbolic links may contain.
prepare() {
    rm -rf "$room/places" "$gates" && mkdir -p "$room/places/first" "$gates"
    write_case "$room/places/first"
    give "$room/places" "$gates"
    enter "$room/places/first"
    : >"$err"
}

# Names, types, modes, targets of symbolic links, the first name of each file, and contents. A
# script that starts from the beginning after a move puts the new place into its links.
describe_files() (
    cd "$work" || exit
    tree=(find . '(' -path "./${dir##*/}" -o -path "./$output_name" -o -path ./hazard ')' -prune -o)
    "${tree[@]}" -printf '%p %y %m %i %l\n' | sort | sed -E 's|/places/[0-9]+/|/places/first/|' |
        awk '{ if (!($4 in first)) first[$4] = $1; $4 = first[$4]; print }'
    "${tree[@]}" -type f -print | sort | xargs cksum
)

# Cairn's own lines share a file with the script's standard error.
describe_output() {
    if [ "$errors" = merged ]; then
        grep -av '^cairn: ' "$work/$output_name"
    else
        cat "$work/$output_name"
    fi | mask_random
}

describe_errors() {
    grep -av '^cairn: ' "$err"
}

# expect_same WHAT EXPECTED ACTUAL
expect_same() {
    diff -a "$2" "$3" >"$room/differences" || show=$room/differences fail "seed $seed: $1: there are differences"
}

run_plainly() {
    local at
    prepare
    for at in "${gate_order[@]}" end; do
        release "$at"
    done
    OMPI_MCA_pml=ob1 timeout "$patience" "${as_user[@]}" bash -c "./job.sh $(redirections '>')" </dev/null 2>"$err"
    code=$?
    if [ "$code" -ne "$script_status" ] || grep -qv '^note ' "$err" || grep -q ': line [0-9]' "$work/$output_name"; then
        give_up "seed $seed: the script fails without Cairn, with status $code"
    fi
    describe_files >"$room/plain.files"
    describe_output >"$room/plain.output"
    describe_errors >"$room/plain.errors"
}

run_disturbed() {
    local action words outcome
    prepare
    start '>'
    for action in "${plan[@]}"; do
        history+=("$action")
        read -ra words <<<"$action"
        outcome=
        "${words[@]}"
        history[-1]+=${outcome:+ ($outcome)}
    done
    finish
}

random_state=$seed
generate_script
generate_plan
run_plainly
run_disturbed
if is_inexact; then
    history+=('(not exact)')
else
    expect_code "$script_status" "seed $seed"
    expect_same "the output" "$room/plain.output" <(describe_output)
    expect_one_computation
fi
expect_deck_untouched
expect_same "the files" "$room/plain.files" <(describe_files)
expect_same "standard error" "$room/plain.errors" <(describe_errors)
expect_old_places_untouched
expect_none_left "seed $seed"
echo "seed $seed, hazard $hazard: $(printf '%s\n' "${history[@]}" | grep -Ev '^(await_gate|release|linger) ' |
    paste -sd, | sed 's/,/, /g')"
report
