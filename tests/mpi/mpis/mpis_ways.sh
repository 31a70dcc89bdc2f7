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
gcc "$ways/job.c" $(mpicc.mpich -show | grep -o -- '-I[^ ]*') "./$cray" -Wl,-rpath,"$room" -o cray
ldd cray | grep -q libmpich && fail "the program has MPICH's own name"
fresh
run_transparent -n 2 --interval off -- "$room/cray" cray
expect_code 0 "Cray's name"
show=$out expect_text "$out" '^cray: 2 ranks, sum 3$' "Cray's name"
report
