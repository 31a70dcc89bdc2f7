#!/usr/bin/env bash
# Transactions over tables in C (programs/transact.c): contending ranks lose no transfer, and a rank
# that is killed in the middle of one leaves neither half of it nor its locks behind.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
dir=$room/dir

is_in_a_late_transaction() {
    [ "$("$cairn" kv --dir "$dir" get --table south count 2>/dev/null || echo 0)" -ge 10 ] &&
        grep -qs '^begin' "$dir"/transactions/*.log
}

echo "- four ranks, two of which have no replica"
run "$cairn" run --quiet -n 4 --dir "$dir" -- "$tools/program_transact" 10
expect_code 0 "transfers"
[ "$(grep -c '^sum 1000, 40 transfers, 0 failures$' "$out")" -eq 4 ] || show=$out fail "transfers: another result"

echo "- the job is killed"
rm -r "$dir"
begin "$cairn" run --quiet -n 3 --restarts 0 --dir "$dir" -- "$tools/program_transact" 1000000
until_true 30 is_in_a_late_transaction || give_up "no transaction is begun"
must_kill "$(rank_pid "$dir" 1)"
finish
run "$cairn" run --quiet -n 3 --dir "$dir" --start-over -- "$tools/program_transact" 2
expect_code 0 "after a kill"
[ "$(grep -c '^sum 1000, [1-9][0-9][0-9]* transfers, 0 failures$' "$out")" -eq 3 ] ||
    show=$out fail "after a kill: another result"
report
