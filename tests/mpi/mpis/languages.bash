# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with kills.bash
# Programs of another MPI in each language, under --transparent and with that MPI alone. Read after
# ../transparent/common.sh.
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$top/tests/mpi/mpis/common.sh"
# shellcheck source-path=SCRIPTDIR source=../transparent/kills.bash
. "$top/tests/mpi/transparent/kills.bash"
sources=$top/tests/mpi
OMP_NUM_THREADS=1

# prints_same MPI NAME RANKS LINES: $room/NAME prints these many lines, in any order.
prints_same() {
    program "$1 $2" "$3" "$room/$2"
    under_mpiexec "$1"
    interval=off undisturbed
    sort -o "$room/mpiexec/stdout" "$room/mpiexec/stdout"
    sort -o "$room/undisturbed/stdout" "$room/undisturbed/stdout"
    [ "$(wc -l <"$room/mpiexec/stdout")" -eq "$4" ] || fail "$name: lines are missing with that MPI alone"
    same_results mpiexec undisturbed
}

# fortran_calls MPI WAY
fortran_calls() {
    mpi_compile "$1" "$room/calls$2" -DWAY="$2" "$sources/libcairnmpi/fortran.F90"
    prints_same "$1" "calls$2" 2 26
}

# fortran_private MPI WAY
fortran_private() {
    mpi_compile "$1" "$room/private$2" -DWAY="$2" "$sources/mpis/private.F90" "$sources/mpis/private.c"
    prints_same "$1" "private$2" 2 $(($2 == 1 ? 18 : 16))
}

# cxx_private MPI
cxx_private() {
    mpi_compile "$1" "$room/cxx" "$sources/mpis/private.cpp"
    prints_same "$1" cxx 2 12
}

# fortran_survives MPI WAY KILLS
fortran_survives() {
    mpi_compile "$1" "$room/relax" -O1 -DWAY="$2" "$sources/transparent/plain_relax.F90"
    program "$1 relax$2" 2 "$room/relax" 500
    undisturbed
    survives "$3"
}
