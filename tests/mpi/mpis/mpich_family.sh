#!/usr/bin/env bash
# timeout: 1200
# wide
# covers: src/mpi/front src/mpi/local src/transparent/standin src/transparent/remote
# covers: src/command/supervisor/translation
# Programs of conda-forge's MPICH 3.3 and 5.0, MVAPICH and Intel MPI under --transparent. One with
# C and Fortran parts and one in C++ print the same as with their MPI alone. One in C and one in
# Fortran are killed, and leave the same files.
#
#   mpich_family.sh [MPI...]     KILLS=N kills each N times
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=languages.bash
. "$(dirname "$0")/languages.bash"

# Intel's library for 8-byte INTEGER
refuses_ilp64() {
    conda_mpi impi
    mpi_compile impi "$room/ilp64" "$top/jobs/examples/nbody.c" -lm -Wl,--no-as-needed "$mpi_prefix/lib/libmpi_ilp64.so"
    fresh
    run_transparent -n 1 -- "$room/ilp64" orbit 10
    expect_code 3 libmpi_ilp64
    expect_text "$err" 'libmpi_ilp64 .* is not supported' libmpi_ilp64
}

[ $# -gt 0 ] || set -- mpich3 mpich5 mvapich impi
for mpi; do
    fortran_private "$mpi" 1
    cxx_private "$mpi"
    ways=(whole_job:0 in_place:4)
    mpi_compile "$mpi" "$room/nbody" -O2 "$top/jobs/examples/nbody.c" -lm
    program "$mpi nbody" 2 "$room/nbody" orbit 200
    undisturbed
    survives "${KILLS:-1}"
    ways=(in_place:4 whole_job:0)
    fortran_survives "$mpi" 1 "${KILLS:-1}"
    [ "$mpi" != impi ] || refuses_ilp64
done
report_kills
