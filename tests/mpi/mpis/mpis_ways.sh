#!/usr/bin/env bash
# Under --transparent the process's own library decides on the front, however it was loaded.
in_memory=yes
# shellcheck source=tests/mpi/mpis/ways.bash
. "$(dirname "$0")/ways.bash"

expect_ways own
expect_ways mpich
expect_restores mpich

echo "- MPICH under one of Cray's names"
cray=libmpi_cray.so # as long as Debian's name
sed "s/libmpich\.so\.12/$cray/" "$(libmpi_of linked)" >"$cray"
mpicc.mpich -c "$ways/job.c" && gcc job.o "./$cray" -Wl,-rpath,"$room" -o cray
ldd cray | grep -q libmpich && fail "the program has MPICH's own name"
fresh
run_transparent -n 2 --interval off -- "$room/cray" cray
expect_code 0 "Cray's name"
show=$out expect_text "$out" '^cray: 2 ranks, sum 3$' "Cray's name"

echo "- a program that is linked with libcairnmpi, and a module with a serial stub of MPI"
build_with own layered "$ways/job.c" -L "$build/src" -Wl,-rpath,"$room" -lcairnmpi
cp -P "$build"/src/libcairnmpi.so.* "$room/"
echo 'int MPI_Init(void *count, void *words) { return 0; }' | gcc -x c -shared -fPIC - -o stub.so
echo 'int MPI_Init(void *, void *), puts(const char *);
    int main(void) { return MPI_Init(0, 0) || puts("serial") < 0; }' |
    gcc -x c -shared -fPIC - -x none "$room/stub.so" -o serial.so
fresh
run_transparent -n 2 --interval off -- sh -c "$room/host local $room/serial.so && $room/layered layered"
expect_code 0 "libcairnmpi and a stub"
show=$out expect_text "$out" '^serial$' "a serial stub"
show=$out expect_text "$out" '^layered: 2 ranks, sum 3$' "libcairnmpi"
report
