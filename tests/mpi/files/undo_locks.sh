#!/usr/bin/env bash
# --undo-files releases no lock of the program, and no signal fails a write.
in_memory=yes
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"

enter locked
undoing --kill 1@50% -- "$tools/program_locked_writer"
expect_code 0 "locks and signals"
expect_restarts 1 "locks and signals"
report
