#!/usr/bin/env bash
# One-sided calls, reductions and messages of 96 MiB are right, and neither back copies them whole.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
# AddressSanitizer would keep freed memory resident.
export ASAN_OPTIONS=${ASAN_OPTIONS:+$ASAN_OPTIONS:}quarantine_size_mb=0

for back in "${backs[@]}"; do
    run_on_back 3 --interval off --restarts 0 -- "$tools/layer_long"
    expect_code 0 "$back"
    expect_text "$out" '^ok$' "$back"
done
report
