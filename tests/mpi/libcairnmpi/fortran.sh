#!/usr/bin/env bash
# timeout: 120
# Fortran programs, by mpif.h, `use mpi` and `use mpi_f08`, get the same over libcairnmpi as with Open MPI alone.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
program=$room/fortran

for way in 1:mpif.h '2:use mpi' '3:use mpi_f08'; do
    what=${way#*:}
    echo "- $what"
    run mpif90 -fallow-argument-mismatch -DWAY="${way%%:*}" -J "$room" "$top/tests/mpi/libcairnmpi/fortran.F90" -o \
        "$program"
    expect_code 0 "$what: built"
    run mpirun --oversubscribe "${raw[@]}" -n 4 "$program"
    expect_code 0 "$what: Open MPI alone"
    sort "$out" >"$room/expected"
    [ "$(wc -l <"$room/expected")" -eq 52 ] || fail "$what: Open MPI alone: lines are missing"
    run "$cairn" run --dir "$room/dir" --mpi=auto -n 4 --trace -- "$program"
    expect_code 0 "$what: libcairnmpi"
    sort "$out" | diff "$room/expected" - >"$room/difference" || show=$room/difference fail "$what: libcairnmpi gives other results"
    run "$cairn" trace check "$room/dir"
    expect_code 0 "$what: it went over libcairnmpi"
done
report
