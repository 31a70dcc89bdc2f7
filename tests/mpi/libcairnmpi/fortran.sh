#!/usr/bin/env bash
# timeout: 120
# Fortran programs, by mpif.h, `use mpi` and `use mpi_f08`, get the same over each back as with
# Open MPI alone.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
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
    for back in "${backs[@]}"; do
        run_on_back 4 --trace -- "$program"
        expect_code 0 "$what, $back"
        sort "$out" | diff "$room/expected" - >"$room/difference" ||
            show=$room/difference fail "$what, $back: the results differ"
        run "$cairn" trace check "$dir"
        expect_code 0 "$what, $back: the messages went through Cairn"
    done
done
report
