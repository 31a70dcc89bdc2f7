#!/bin/bash
# No signal fails a write that waits for the journal, and only a raw handler needs the tracer.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
program=$(reachable "$tools/plain_signalled")

run_transparent -n 1 --interval 0.05 -- "$program"
expect_code 0 "handlers without SA_RESTART"
expect_text "$out" "^traced: 0 1$" "handlers without SA_RESTART"
report
