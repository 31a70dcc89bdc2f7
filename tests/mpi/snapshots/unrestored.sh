#!/usr/bin/env bash
# timeout: 60
# A job that never calls cairn_restore has no snapshots, and is told so once, when the first one
# would have been due.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

run "$cairn" run --quiet -n 2 --dir "$room/dir" --interval 0.1 -- "$tools/program_endings" unrestored
expect_code 0 "without cairn_restore"
[ "$(grep -c 'has not called cairn_restore' "$err")" -eq 1 ] || fail "it is not said once that there are no snapshots"

run "$cairn" run --quiet -n 2 --dir "$room/other" --interval 1000 -- "$tools/program_endings" unrestored
expect_code 0 "a short job"
expect_no_text "$err" 'cairn_restore' "no snapshot was due"

echo "- there is no last snapshot to wait for"
begin "$cairn" run --quiet -n 2 --grace 1000 --dir "$room/third" --interval off -- "$tools/program_endings" never
until_true 30 rank_shows "$room/third" 1 'phase running' || fail "never began"
kill -TERM "$pid"
finish
expect_code 85 "a stop"
report
