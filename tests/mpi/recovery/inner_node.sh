#!/usr/bin/env bash
# A rank with children in the spanning tree, which neither leads nor votes, is stopped, and another
# is killed. Only their neighbours can notice, and the views must reach their children. The store
# holds no key for each rank.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
export CAIRN_ACCEPTORS=1
dir=$room/dir
heat=("$jobs/heat" --size 48 --steps 400 --work 1000)

run "$cairn" run --quiet -n 2 --dir "$room/plain" --interval off -- "${heat[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"

# Of 22 ranks, 1 has the children 2, 4 and 6, and 2 has the child 3; 7 has 8, which has 9.
begin_lasting 1000 "$cairn" run -n 22 --spares 2 --dir "$dir" --interval 1 -- "${heat[@]}"
until_true 60 has_committed "$dir" || give_up "no snapshot"
keys=$("$cairn" kv --dir "$dir" status --json | sed -n 's/.*"keys":"\{0,1\}\([0-9]*\).*/\1/p')
[ "${keys:-22}" -lt 8 ] || fail "the store has $keys keys"

stopped=$(rank_pid "$dir" 2)
killed=$(rank_pid "$dir" 8)
kill -STOP "$stopped"
until_true 30 grep -q 'rank 2 recovered in place' "$err" || fail "the stopped rank is not replaced"
kill -CONT "$stopped" 2>/dev/null # it ends when it learns that it is lost
must_kill "$killed"
until_true 30 grep -q 'rank 8 recovered in place' "$err" || fail "the killed rank is not replaced"
let_go
finish
expect_code 0 "inner nodes"
expect_deaths 2 "inner nodes"
expect_text "$err" 'done in .* 0 restarts' "inner nodes"
cmp -s "$out" "$room/expected" || fail "another result"
report
