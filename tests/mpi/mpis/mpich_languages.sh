#!/usr/bin/env bash
# timeout: 300
# Programs of Debian's MPICH in Fortran (mpif.h, mpi, mpi_f08) and C++ print the same under
# --transparent as with MPICH alone, and one is killed. KILLS=N kills it N times.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=languages.bash
. "$(dirname "$0")/languages.bash"

for binding in 1 2 3; do
    fortran_calls mpich $binding
done
fortran_private mpich 1
fortran_private mpich 3
cxx_private mpich
fortran_survives mpich 3 "${KILLS:-1}"
report_kills
