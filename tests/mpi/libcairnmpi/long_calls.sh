#!/usr/bin/env bash
# One-sided calls, reductions and messages of 96 MiB are right, and libcairnmpi does not copy them
# whole.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# AddressSanitizer would keep freed memory resident.
export ASAN_OPTIONS=${ASAN_OPTIONS:+$ASAN_OPTIONS:}quarantine_size_mb=0

run "$cairn" run --quiet --dir "$room/dir" -n 3 --interval off --restarts 0 -- "$tools/layer_long"
expect_code 0 "long calls"
expect_text "$out" '^ok$' "long calls"
report
