#!/bin/bash
# wide
# covers: src/transparent/port src/transparent/remote src/transparent/companion
# A message of more than 2 GiB, by each way.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

[ "$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)" -gt 3000000 ] || skip "it needs 3 GB of memory"
for way in lanes fabric companions; do
    fresh
    by_way "$way" run_transparent -n 2 --interval off -- "$(reachable "$build/tests/plain_messages")" huge
    expect_code 0 "$way"
    expect_text "$out" "^huge: ok$" "$way"
done
report
