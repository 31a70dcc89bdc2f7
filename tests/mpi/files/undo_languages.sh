#!/usr/bin/env bash
# wide
# covers: src/transparent/undo_files
# --undo-files with the units of gfortran and the streams of C++, which have buffers and positions of their own.
in_memory=yes
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"
sources=$top/tests/mpi/files
libraries=("$room/steps.o" -L"$build/src" "-Wl,-rpath,$build/src" -lcairnmpi)
mpicc -c -I "$top/include" "$sources/steps.c" -o "$room/steps.o" || give_up "mpicc"
mpif90 -J "$room" "$sources/writer.f90" -o "$room/fortran" "${libraries[@]}" || give_up "mpif90"
mpicxx -DOMPI_SKIP_MPICXX -I "$top/include" "$sources/writer.cpp" -o "$room/cxx" "${libraries[@]}" || give_up "mpicxx"

for language in fortran cxx; do
    reference "plain-$language" 2 "$room/$language"
    enter "killed-$language"
    undoing --kill 1@30% --kill 0@65% -- "$room/$language"
    expect_restarts 2 "$language"
    expect_same "plain-$language" "$language"
    expect_no_text "$err" "warning" "$language"
done
report
