#!/usr/bin/env bash
# After a rollback in place, the next snapshot does not wait for a step from before it.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

run "$cairn" run --dir "$room/dir" --interval off -n 2 --spares 1 --restarts 0 -- "$tools/program_rewound"
expect_code 0 "rollback"
expect_deaths 1 "rollback"
expect_text "$out" '^committed at step [0-9]{1,6}$' "rollback"
report
