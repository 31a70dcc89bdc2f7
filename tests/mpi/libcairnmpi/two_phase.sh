#!/usr/bin/env bash
# Collective MPI-IO gathers small pieces: it reads and writes the same bytes as each rank alone
# would, in few system calls.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
start=(mpirun --oversubscribe "${raw[@]}" --wdir "$room" -x "LD_PRELOAD=$build/src/libcairnmpi.so")

run "${start[@]}" -n 5 "$tools/plain_two_phase" views
expect_code 0 "views"

if [ -r /proc/thread-self/io ]; then
    run "${start[@]}" -n 4 "$tools/plain_two_phase" calls
    expect_code 0 "an interleaved write"
    [ "$(cat "$out")" -le 24 ] || fail "12,000 pieces take $(cat "$out") write calls" # some wake other ranks
else
    left_out "write calls: this kernel does not count them"
fi
report
