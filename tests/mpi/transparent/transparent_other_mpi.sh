#!/usr/bin/env bash
# A program of another MPI is refused by name, wherever it hides, with and without --transparent.
# Companions get their own mpirun, and their failures are not the program's.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/common.sh"

# A stand-in with the soname of Intel MPI and MPICH, and a program that leaves a file if it runs.
# `host` loads the program as Python loads a module, or calls the library as Julia does.
cd "$room" || exit 1
echo 'static int on; int MPI_Init(void *c, void *v) { on = 1; return 0; }
    int MPI_Initialized(int *flag) { *flag = on; return 0; }' |
    gcc -x c -shared -fPIC -Wl,-soname,libmpi.so.12 -o libmpi.so.12 - || give_up "the stand-in"
echo 'int MPI_Init(void *, void *), creat(const char *, int);
    int main(void) { return MPI_Init(0, 0) || creat("ran", 0600) < 0; }' >sum.c
gcc sum.c "$room/libmpi.so.12" -Wl,-rpath,"$room" -o sum
gcc -shared -fPIC sum.c "$room/libmpi.so.12" -Wl,-rpath,"$room" -o module.so
echo '#include <dlfcn.h>
    int main(int n, char **a) { return ((int (*)(void *, void *))dlsym(dlopen(a[1], RTLD_NOW), a[2]))(0, 0); }' |
    gcc -x c - -ldl -o host

# refuses PATTERN ARGUMENT...
refuses() {
    fresh
    run "${as_user[@]}" "$cairn" run --dir "$dir" -n 2 "${@:2}"
    expect_code 2 "${*:2}"
    expect_text "$err" "^cairn: run: $1, which is not the Open MPI that Cairn was built with" "${*:2}"
    expect_no_text "$err" "own failure|; restart " "${*:2}"
    [ ! -e "$work/ran" ] || fail "${*:2}: the program has run"
}

for mode in --restarts=1 --transparent; do
    echo "- $mode"
    refuses 'sum is linked with libmpi.so.12' $mode -- "$room/sum"
    refuses 'sum has loaded .*/libmpi.so.12' $mode -- sh -c "$room/sum 2>/dev/null; true"
    refuses 'sum has loaded .*/libmpi.so.12' $mode -- sh -c "$room/sum; sleep 1000"
    refuses 'host has loaded .*/libmpi.so.12' $mode -- "$room/host" "$room/module.so" main
    refuses 'host has loaded .*/libmpi.so.12' $mode -- "$room/host" "$room/libmpi.so.12" MPI_Init
done

echo "- Open MPI passes the guard, also in a module"
echo '#include <mpi.h>
    int main(void) { return MPI_Init(0, 0) || MPI_Finalize(); }' | mpicc -x c -shared -fPIC - -o own.so
run "${as_user[@]}" "$cairn" run --dir "$dir" -n 1 -- "$room/host" "$room/own.so" main
expect_code 0 "Open MPI in a module"

echo "- bindings of another release of Open MPI, which has the same soname"
mkdir newer
echo 'int ompi_mpi_comm_world; void PMPIX_Newer(void) {}' |
    gcc -x c -shared -fPIC -Wl,-soname,libmpi.so.40 -o newer/libmpi.so.40.99.0 -
ln -s libmpi.so.40.99.0 newer/libmpi.so.40
echo 'void PMPIX_Newer(void); void mpi_init_(void) { PMPIX_Newer(); }' |
    gcc -x c -shared -fPIC - -x none newer/libmpi.so.40 -Wl,-rpath,"$room/newer" -o newer/libmpi_mpifh.so
echo 'void mpi_init_(void); int main(void) { mpi_init_(); }' | gcc -x c - -x none "$room/newer/libmpi_mpifh.so" -o bound
refuses 'bound is linked with .*/libmpi.so.40.99.0' --transparent -- "$room/bound"
refuses 'the program has loaded .*/libmpi_mpifh.so' --transparent -- sh -c "$room/bound; true"

echo "- another mpirun is first in PATH, and stays first for the program"
mkdir bin
printf '#!/bin/sh\necho "mpirun (Open MPI) 9.0.0"\n' >bin/mpirun && chmod +x bin/mpirun
fresh
PATH=$room/bin:$PATH run_transparent -n 1 -- sh -c 'command -v mpirun'
expect_code 0 "another mpirun"
show=$out expect_text "$out" "^$room/bin/mpirun\$" "another mpirun"

echo "- a companion that cannot start"
fresh
run_transparent -n 1 --mpirun-args '--mca pml none-such' -- true
expect_text "$err" "^cairn: run: .*Cairn's own process \(cairn-companion\)" "a companion's failure"
expect_no_text "$err" 'true ended|own failure' "a companion's failure"
report
