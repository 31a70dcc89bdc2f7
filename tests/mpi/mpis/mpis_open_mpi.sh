#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src/mpi/front/openmpi src/mpi/front/fortran src/transparent/remote src/transparent/chooser
# Programs of Open MPI 5 keep their own libmpi under a Cairn that was built with 4.1, in all three
# Fortran bindings and in Python, and survive a kill. So do those of 4.1 with a front built with 5.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=../transparent/kills.bash
. "$(dirname "$0")/../transparent/kills.bash"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

mpirun --version | grep -q 'Open MPI) 4\.1' || skip "Cairn's own MPI is not Open MPI 4.1"
relax=$top/tests/mpi/transparent/plain_relax.F90

# check NAME COMMAND...: after a kill, its results are those under $mpiexec.
check() {
    program "$1" 2 "${@:2}"
    fresh_directories
    start "${mpiexec[@]}" -n "$ranks" "${command[@]}"
    collect alone
    expected=alone
    survives "${KILLS:-1}"
}

mpi_launcher ompi5
for way in 1 2 3; do
    mpi_compile ompi5 "$room/relax" "$relax" -O1 -fopenmp -DWAY="$way"
    check "fortran-$way-of-5" "$room/relax" 1000
done
conda_mpi ompi5py
check mpi4py-of-5 "$mpi_prefix/bin/python" -c 'import time
from mpi4py import MPI
assert MPI.get_vendor()[1][0] == 5
world, total = MPI.COMM_WORLD, 0
for step in range(300):
    total = sum(world.allgather(total + step + world.rank)) % 1000003
    time.sleep(0.005)
if world.rank == 0:
    print(world.size, total)'

# Only the front depends on the program's release.
conda_mpi ompi5
mkdir -p "$room/newer/"{bin,libexec}
cp "$cairn" "$room/newer/bin/" && cp -R "$build/libexec/cairn" "$room/newer/libexec/"
cairn=$room/newer/bin/cairn
mapfile -t sources < <(find "$top"/src/{mpi/front,mpi/attribute,mpi/handles,transparent/remote} \
    -name '*.c' ! -path '*/mpich/*')
run gcc -std=c23 -D_GNU_SOURCE -fvisibility=hidden -fexceptions -fPIC -shared -isystem "$mpi_prefix/include" \
    -I "$top/include" -I "$top/src" "${sources[@]}" "$build/src/libcairn_serial.a" -L "$build/libexec/cairn" \
    -lcairn-agent -L "$mpi_prefix/lib" -lmpi -Wl,--exclude-libs,ALL,-Bsymbolic-functions \
    -o "$room/newer/libexec/cairn/libcairn-front-openmpi.so"
[ "$code" -eq 0 ] || give_up "the front cannot be built with Open MPI 5"
mpiexec=(mpirun --oversubscribe "${raw[@]}")
for way in 1 2 3; do
    mpif90 -O1 -fopenmp -fallow-argument-mismatch -DWAY="$way" "$relax" -o "$room/relax" 2>/dev/null
    check "fortran-$way-of-4" "$room/relax" 1000
done
cp "$tools/plain_calls" "$room/calls"
check calls-of-4 env CALLS_ROUNDS=3 "$room/calls"
report_kills
