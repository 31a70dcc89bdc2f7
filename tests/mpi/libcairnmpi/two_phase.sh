#!/usr/bin/env bash
# MPI-IO combines small pieces: it reads and writes the same bytes as piece by piece, in few system
# calls, and loses nothing that others write into the gaps.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"

for back in "${backs[@]}"; do
    run_on_back 5 -- "$tools/plain_two_phase" views
    expect_code 0 "$back: views"

    run_on_back 3 -- "$tools/plain_two_phase" gaps 10
    expect_code 0 "$back: writes into the gaps"

    run_on_back 3 -- "$tools/plain_two_phase" add 2
    expect_code 0 "$back: rounds that read what others have written"

    run_on_back 3 -- "$tools/plain_files" 3
    expect_code 0 "$back: shared pointers and atomic mode"

    if [ -r /proc/thread-self/io ]; then
        run_on_back 4 -- "$tools/plain_two_phase" calls
        expect_code 0 "$back: interleaved accesses"
        # There are 6,000 pieces or more. Some of the calls wake other ranks, or read the counter.
        awk '($1 == "unsieved" ? $2 >= 6000 : $2 <= 24) { right++ } END { exit right != 6 }' "$out" ||
            fail "$back: the numbers of system calls are: $(paste -sd' ' "$out")"
    else
        left_out "write calls: this kernel does not count them"
    fi
done
report
