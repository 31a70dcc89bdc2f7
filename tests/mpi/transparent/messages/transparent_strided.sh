#!/bin/bash
# Long messages of derived datatypes are packed and unpacked in pieces: they need little memory, and
# are right with odd datatypes and across a kill. plain_strided.c describes the cases.
#
#   transparent_strided.sh [SECTION...]      default: all
# wide
# covers: src/mpi/front/layout.c src/mpi/front/types.c src/mpi/front/p2p/message.c src/mpi/back
# covers: src/rank/channel/link_pieces.c src/rank/channel/link_long.c src/rank/runtime/messages/fetch.c
# covers: src/transparent/remote tests/mpi/transparent/messages/plain_strided.c
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/messages/cases.bash
. "$(dirname "$0")/cases.bash"

name=plain_strided ranks=2 cases=(memory shapes)
# AddressSanitizer would keep freed memory resident.
export ASAN_OPTIONS=${ASAN_OPTIONS:+$ASAN_OPTIONS:}quarantine_size_mb=0
run_sections "$@"
