#!/usr/bin/env bash
# The front of libcairnmpi needs nothing of Cairn but mpi/back.h and the ground floor. The build links
# it to loopback.c without undefined symbols, and over that back a program prints what it does with
# Open MPI alone: messages, collective calls, communicators, files and windows.
in_memory=yes
. "$(dirname "$0")/../common.sh"
cd "$room" || exit

echo "- the front includes only its own headers, mpi/back.h, base, os and the types of rundir/blocked.h"
grep -rE '^#include ("|<cairn/)' "$top"/src/mpi/{front,match,handles,attribute} "$top"/src/mpi/*.[ch] >includes
[ "$(wc -l <includes)" -gt 50 ] || fail "the includes were not found"
grep -vE -e '#include ("foundation/(base/|os/|rundir/blocked\.h)|<cairn/status\.h>)' \
    -e '#include "mpi/(front/|match/|handles/|attribute/|[a-z]+\.h")' \
    includes >others
[ ! -s others ] || show=others fail "the front includes these"

# A lone Open MPI, without a daemon or a transport.
export OMPI_MCA_ess_singleton_isolated=1 OMPI_MCA_pml=ob1 OMPI_MCA_btl=self CALLS_ROOM=$room
loopback=(env "LD_PRELOAD=$tools/loopback_mpi.so" ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0")

echo "- the same as with Open MPI alone"
run "$tools/plain_calls"
expect_code 0 "Open MPI alone"
cp "$out" expected
[ "$(wc -l <expected)" -gt 20 ] || fail "Open MPI alone: the lines are missing"
run "${loopback[@]}" "$tools/plain_calls"
expect_code 0 "the loopback"
expect_text "$err" '^loopback: [1-9][0-9]+ messages$' "the loopback"
diff expected "$out" >difference || show=difference fail "the loopback gives other results"

echo "- errors end the program through the back"
run "${loopback[@]}" "$tools/plain_calls" missing
expect_code 3 "a missing function"
expect_text "$err" '^loopback: missing MPI_Comm_spawn$' "a missing function"
run "${loopback[@]}" "$tools/plain_calls" nobody
expect_code 6 "MPI_ERR_RANK"
expect_text "$err" '^loopback: MPI_Send: MPI_ERR_RANK' "MPI_ERR_RANK"
report
