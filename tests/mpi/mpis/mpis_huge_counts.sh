#!/usr/bin/env bash
# timeout: 600
# wide
# alone
# covers: src/mpi/front src/mpi/local src/transparent/remote
# More than 2^31 elements in a message, in one element of a datatype, in collectives and in a put;
# and the additions of MPI 4.1 in a program of an MPICH that has them.
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

limit=250
[ -e "$build/libexec/cairn/libcairn-front-mpich.so" ] || skip "this build has no front for MPICH"
[ "$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo)" -gt 10000000 ] || skip "it needs 10 GB of memory"
for source in libcairnmpi/layer_requests mpis/huge_counts; do
    mpi_compile mpich43 "$room/program" -O2 "$top/tests/mpi/$source.c"
    fresh
    run_transparent -n 2 --interval off -- "$room/program"
    expect_code 0 "$source"
    expect_text "$out" '^ok$' "$source"
done
report
