#!/usr/bin/env bash
# One of many puts is lost on its way to the leader, and thousands overtake it. None is refused.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

run "$cairn" run --quiet -n 3 --interval off --restarts 0 --dir "$room/dir" -- "$tools/program_overtaken"
expect_code 0 "puts behind a lost one"
expect_text "$err" '^a request is lost$' "puts behind a lost one"
report
