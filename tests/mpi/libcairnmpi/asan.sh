#!/usr/bin/env bash
# timeout: 120
# Programs built with AddressSanitizer run with libcairnmpi, preloaded or linked, and their errors are
# still found.
#
#   asan.sh [COMPILER]   the default is gcc
in_memory=yes
. "$(dirname "$0")/../common.sh"
cd "$room" || exit
export OMPI_CC=${1:-gcc}
cat >program.c <<'C'
#include <mpi.h>
#include <stdlib.h>
#ifdef DEFAULTS
const char *__asan_default_options(void) { return "detect_leaks=0"; }
#endif
int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    char *one = malloc(1);
    one[argc - 1] = 0;
    free(one);
    return MPI_Finalize();
}
C
mpicc -fsanitize=address program.c -o plain || skip "$OMPI_CC has no AddressSanitizer"
mpicc -fsanitize=address -DDEFAULTS program.c -o defaults || give_up "defaults"
mpicc -fsanitize=address -I "$top/include" "$top/tests/mpi/libcairnmpi/layer_recover.c" -o linked -L "$build/src" \
    -lcairnmpi "-Wl,-rpath,$build/src" || give_up "linked"

# launch STATUS WHAT ARGUMENTS
launch() {
    what=$2
    echo "- $what"
    run "$cairn" run --dir dir --start-over "${@:3}"
    expect_code "$1" "$what"
}
launch 0 "a script overwrites ASAN_OPTIONS" -n 1 -- sh -c 'ASAN_OPTIONS=detect_leaks=0 ./plain'
launch 0 "the program has default options" -n 1 --trace -- ./defaults
run "$cairn" trace check dir
expect_code 0 "$what: the trace"
export ASAN_OPTIONS=detect_leaks=0:exitcode=9 # Open MPI leaks
launch 9 "the user's options hold, and an overflow is found" -n 1 --trace -- ./defaults overflow
expect_text "$err" 'heap-buffer-overflow' "$what"
launch 0 "linked, and recovered in place" -n 3 --interval 0.05 --spares 1 -- ./linked 20 500 1:0:wait:5
expect_text "$out" '^3 processes: the right answer$' "$what"
expect_text "$err" 'rank 1 recovered in place' "$what"
report
