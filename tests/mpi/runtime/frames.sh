#!/usr/bin/env bash
# timeout: 60
# Frames between runtimes of any length, sent directly and over the tree, within a host and between hosts.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

for shared in 1 0; do
    CAIRN_SHARED_MEMORY=$shared run mpirun --oversubscribe -n 8 "$tools/program_frames" 8
    expect_code 0 "shared memory $shared"
    expect_text "$out" '8 processes, 2 tests, 0 failures' "shared memory $shared"
done
report
