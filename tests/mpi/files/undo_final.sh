#!/usr/bin/env bash
# wide
# covers: src/transparent/undo_files src/rank/snapshot/final
# With --undo-files and --final-snapshot the ranks meet at every safe point, which must not hang them.
in_memory=yes
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"

enter uneven
undoing -n 3 --interval 0 --final-snapshot -- "$tools/program_walk" 60 sparse-0
expect_code 0 "different steps"
expect_text "$err" 'the final snapshot was NOT taken: .*different steps' "different steps"

enter stopped
CAIRN_END_TIME=1 undoing --final-snapshot -- "$tools/layer_extend" 1000000
expect_code 85 "a stop"
report
