#!/usr/bin/env bash
# timeout: 90
# Signs of life on a file system that shows what was written only when the file was closed, as NFS
# does.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir

begin "$cairn" run --quiet -n 2 --dir "$dir" --interval off -- env LD_PRELOAD="$tools/preload_close_to_open.so" \
    "$tools/program_endings" steps
until_true 30 rank_shows "$dir" 1 'phase running .* step [1-9]' || fail "no sign of life is seen while the job runs"
until_true 30 test -s "$dir/status/summary" || fail "no summary is seen while the job runs"
touch "$dir/enough"
finish
expect_code 0 "the job"
report
