#!/usr/bin/env bash
# Every wait serves all that is pending, also between hosts. Each host has two ranks of the
# generator's programs, so a rank waits for one peer through shared memory and for another through
# the network.
# wide
# alone
# timeout: 400
# covers: src/mpi/front src/mpi/back src/transparent/remote src/transparent/fabric
# covers: src/transparent/companion tests/mpi/progress
in_memory= # each host has a /dev/shm of its own
# shellcheck source=tests/mpi/progress/common.sh
. "$(dirname "$0")/common.sh"
limit=150

ask_open_mpi 1200
use_named_hosts
printf '%s slots=2\n' stone moss fern >"$room/hostfile"
hosts=(--hostfile "$room/hostfile")

# The back `lanes` has the default settings, and so uses the fabric between hosts.
agrees lanes 0 1200
echo "- the next programs have no fabric"
CAIRN_FABRIC=off agrees lanes 0 400
agrees lanes 400 400 --threads
agrees library 0 800
outlives lanes 100 2 0
report
