#!/usr/bin/env bash
# Each large-count function of messages, collectives and windows gives under --transparent what it
# gives on MPICH alone.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

mpi=${1:-mpich} # mpis_standard.sh gives another
needs_front "$mpi"
mpi_compile "$mpi" "$room/large_counts" "$top/tests/mpi/mpis/large_counts.c"
mpi_launcher "$mpi"

# large_forms FILE: those that it defines or calls. Other tests have those of files and of local
# functions.
large_forms() {
    nm -D "$1" | grep -Eo 'MPI_\w+_c$' |
        grep -Ev '^MPI_(File|Type|Pack|Unpack|Op|Status|Register|Session|Comm|Reduce_local|Get_count|Get_elements)' |
        sort -u
}
large_forms "$front" >"$room/defined"
[ "$(wc -l <"$room/defined")" -gt 90 ] || fail "the front's large-count functions were not found"
large_forms "$room/large_counts" | diff "$room/defined" - >"$room/difference" ||
    show=$room/difference fail "the program does not call exactly the front's large-count functions"

run "${mpiexec[@]}" -genv LD_PRELOAD "$tools/preload_yielding.so" -n 3 "$room/large_counts"
expect_code 0 "MPICH alone"
expect_text "$out" '^MPI_Win_shared_query_c ' "MPICH alone"
cp "$out" "$room/expected"
run_transparent -n 3 --interval off -- "$room/large_counts"
expect_code 0 "--transparent"
diff "$room/expected" "$out" >"$room/difference" || show=$room/difference fail "--transparent gives other results"
report
