#!/bin/bash
# wide
# covers: src/transparent/port src/transparent/remote src/transparent/companion src/mpi/back
# A message of more than 2 GiB, by each way, and with libcairnmpi.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../../backs.bash"

[ "$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)" -gt 3000000 ] || skip "it needs 3 GB of memory"
program=$(reachable "$tools/plain_messages")

# send_huge BACK WAY
send_huge() {
    local back=$1
    by_way "$2" run_on_back 2 --interval off -- "$program" huge
    expect_code 0 "$*"
    expect_text "$out" "^huge: ok$" "$*"
}

for way in lanes fabric companions; do
    send_huge transparent "$way"
done
send_huge libcairnmpi lanes
send_huge libcairnmpi fabric
report
