#!/usr/bin/env bash
# timeout: 300
# The program of all calls, built with MPICH, is killed under --transparent, and prints what it
# prints on MPICH alone.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=../transparent/kills.bash
. "$(dirname "$0")/../transparent/kills.bash"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

mpi=${1:-mpich} # mpis_standard.sh gives another
needs_front "$mpi"
mpi_compile "$mpi" "$room/calls" "$top"/tests/mpi/libcairnmpi/{layer_calls.c,calls/*.c}

# If a rank is another's neighbour twice, MPICH 4.0 and 4.3 pair the blocks in different ways. Cairn
# does as the standard says, which layer.sh compares with Open MPI.
mask_calls() {
    sed -Ei '/^(. neighbours in grids|. distributed graphs|2 graphs) /d' stdout
    # In MPICH 5 a call succeeds once the program's handler has returned. Cairn returns the error.
    [ "$mpi" = mpich ] || sed -Ei '/^. (a handler of MPI_COMM_WORLD|collective calls without a datatype) /d' stdout
}

program calls 3 env CALLS_NOT_ALONE=1 CALLS_ROUNDS=2 "$room/calls"
under_mpiexec "$mpi"
expect_text "$out" '^3 the profiling interface' "on MPICH alone"
without_undo
survives "${KILLS:-1}"
report_kills
