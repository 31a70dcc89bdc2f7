#!/usr/bin/env bash
# timeout: 200
# Joining and leaving on a tree of 10 processes: 0 is the root, and 1, 4 and 7 have two children each.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

# leave OPTIONS... -- ARGUMENTS...
leave() {
    echo "- $what"
    rm -rf "$room/dir"
    run "$cairn" run --quiet -n 10 --interval off --dir "$room/dir" "$@"
}

expect_left() {
    expect_code 0 "$what"
    [ "$(grep -c ' has left, 0 failures$' "$out")" -eq "$1" ] || fail "$what: not $1 processes came to their end"
    expect_no_text "$err" '; restart |not true|recovered in place' "$what"
}

what="the root and an inner node are killed in cairn_finalize"
CAIRN_STATS=1 leave --survive -- "$tools/program_leaving" killed 0 4
expect_left 8
expect_no_text "$err" 'is lost' "$what"
# A leaf sends its answer and COMPLETE; when leaving also CONFIRM, and some of that again to a new parent.
for leaf in 2 3 5 6 8 9; do
    expect_text "$err" "^cairn: rank $leaf: sent [1-3] messages to join and [1-9] to leave$" "$what"
done

what="with a spare, an inner node is killed in cairn_finalize"
leave --spares 1 -- "$tools/program_leaving" killed 1
expect_left 9

what="an inner node dies while the others are in cairn_finalize"
leave --survive -- "$tools/program_lost" 10 leaving 4
expect_code 0 "$what"
[ "$(grep -c '^leaving: process [0-9]*, 0 failures' "$out")" -eq 9 ] || fail "$what: not all came to their end"
expect_text "$err" 'rank 4 is lost; the others continue' "$what"

what="an inner node does not call cairn_finalize"
leave --restarts 0 -- "$tools/program_leaving" late 7
[ "$code" -ne 0 ] || fail "$what: status 0"
expect_text "$err" 'cairn_finalize: only 9 of 10 ranks called it within 0.1 s; rank 7 did not' "$what"
report
