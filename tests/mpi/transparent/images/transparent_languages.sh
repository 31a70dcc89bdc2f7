#!/usr/bin/env bash
# timeout: 600
# wide
# covers: src/transparent/image src/transparent/remote src/mpi/front/fortran
# Fortran (mpif.h, mpi, mpi_f08), C++ and Python under `cairn mpirun`, with OpenMP,
# threads and child processes, through a stop and kills at random moments. KILLS=N interrupts each
# program N times.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"
sources=$top/tests/mpi/transparent/images
with_stop

for way_of_use in 1:mpif.h 2:mpi 3:mpi_f08; do
    must_run mpif90 -O1 -fopenmp -fallow-argument-mismatch -DWAY="${way_of_use%:*}" \
        "$sources/../plain_relax.F90" -o "$room/relax"
    program "${way_of_use#*:}" 2 "$room/relax" 1000
    under_mpirun
    survives "${KILLS:-3}"
done

must_run mpicxx -O1 -fopenmp -DOMPI_SKIP_MPICXX "$sources/plain_tasks.cpp" -o "$room/tasks"
program c++ 2 "$room/tasks" 500
under_mpirun
survives "${KILLS:-4}"

# transparent_foreign.sh has mpi4py.
if [ -x /usr/bin/python3 ]; then
    program python 1 /usr/bin/python3 plain_pool.py
    cp "$sources/plain_pool.py" "$room/inputs/python/"
    under_mpirun
    survives "${KILLS:-4}"
else
    left_out "there is no /usr/bin/python3"
fi
report_kills
