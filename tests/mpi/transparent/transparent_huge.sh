#!/bin/bash
# wide
# A message of more than 2 GiB, by a lane and through the companions.
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

[ "$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)" -gt 3000000 ] || skip "it needs 3 GB of memory"
for lanes in 1 0; do
    fresh
    CAIRN_SHARED_MEMORY=$lanes run_transparent -n 2 --interval off -- "$(reachable "$build/tests/plain_messages")" huge
    expect_code 0 "lanes $lanes"
    expect_text "$out" "^huge: ok$" "lanes $lanes"
done
report
