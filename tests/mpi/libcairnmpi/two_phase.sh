#!/usr/bin/env bash
# MPI-IO combines small pieces: it reads and writes the same bytes as piece by piece, in few system
# calls, and loses nothing that others write into the gaps.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
start=(mpirun --oversubscribe "${raw[@]}" --wdir "$room" -x "LD_PRELOAD=$build/src/libcairnmpi.so")

run "${start[@]}" -n 5 "$tools/plain_two_phase" views
expect_code 0 "views"

run "${start[@]}" -n 3 "$tools/plain_two_phase" gaps 10
expect_code 0 "writes into the gaps"

if [ -r /proc/thread-self/io ]; then
    run "${start[@]}" -n 4 "$tools/plain_two_phase" calls
    expect_code 0 "interleaved accesses"
    # There are 6,000 pieces or more. Some of the calls wake other ranks, or read the counter.
    awk '($1 == "unsieved" ? $2 >= 6000 : $2 <= 24) { right++ } END { exit right != 6 }' "$out" ||
        fail "the numbers of system calls are: $(paste -sd' ' "$out")"
else
    left_out "write calls: this kernel does not count them"
fi
report
