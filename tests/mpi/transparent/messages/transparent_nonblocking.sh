#!/bin/bash
# No nonblocking call waits for another rank: on each way of a transparent program, with both fronts,
# with libcairnmpi, and across a kill. plain_nonblocking.c describes the cases.
#
#   transparent_nonblocking.sh [SECTION...]      default: all
# wide
# timeout: 300
# covers: src/mpi/front/coll src/mpi/front/p2p src/mpi/back src/transparent/remote
# covers: tests/mpi/transparent/messages/plain_nonblocking.c
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/messages/cases.bash
. "$(dirname "$0")/cases.bash"

name=plain_nonblocking ranks=4 cases=(long congested others)
run_sections "$@"
