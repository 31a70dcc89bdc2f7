#!/usr/bin/env bash
# timeout: 60
# A snapshot that is no consistent cut is never committed: the process that is to do it ends and
# says why, and the run goes on from what was there before. mutant_bank is the job bank with a core
# that forgets the messages in flight (CMakeLists.txt).
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

dir=$room/dir
job=$room/bank # the same name for both, or it would be another run
bank=("$job" --transfers 20000 --work 50)
go_on=("$cairn" run -n 3 --restarts 0 --dir "$dir" --interval 0.1)

newest() {
    "$cairn" list "$dir" | awk '$1 == "*" { print $2 }'
}

cp "$jobs/bank" "$job"
run "$cairn" run --quiet -n 3 --dir "$room/plain" --interval off -- "${bank[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"

CAIRN_KILL_WAITS=1 run "${go_on[@]}" --kill 1@50% -- "${bank[@]}"
expect_code 69 "killed half way"
[ -n "$(newest)" ] || give_up "there is no snapshot to go on from"

# A snapshot whose commit the kill cut off may still be committed by this launch.
cp "$tools/mutant_bank" "$job"
run "${go_on[@]}" -- "${bank[@]}"
expect_code 70 "a core that forgets messages"
expect_text "$err" '^cairn: internal error: snapshot [0-9]+ is no consistent cut' "what is said"
wrong=$(sed -n 's/^cairn: internal error: snapshot \([0-9]*\) is .*/\1/p' "$err" | head -n 1)
before=$((10#$(newest)))
[ "$before" -lt "$wrong" ] || fail "snapshot $wrong is no consistent cut, and $before was committed"

cp "$jobs/bank" "$job"
run "${go_on[@]}" -- "${bank[@]}"
expect_code 0 "going on"
expect_text "$err" "restarted from snapshot $before " "where it goes on"
cmp -s "$out" "$room/expected" || fail "another answer"
report
