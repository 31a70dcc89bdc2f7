#!/usr/bin/env bash
# timeout: 1800
# covers: src/command/supervisor/launcher src/mpi/front/openmpi src/rank/recovery
# covers: tests/cluster/openmpi5
# Open MPI 5: Cairn runs with it. micromamba has it from conda-forge within seconds; without
# micromamba, and with CAIRN_OPENMPI5=debian13, it is the one of a Debian 13 made for that, which takes
# minutes and needs root.
#
#   openmpi5.sh           the tests
#   openmpi5.sh install   only what they need
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
top=${CAIRN_SOURCE:-$(cd "$here/../.." && pwd)}
build=${CAIRN_BUILD:-$top/build}
folder=$build/openmpi5
prefix=$build/mpis/ompi5
. "$top/tests/mpi/mpis/common.sh"

# Open MPI 5 has the library interface of 4: the programs that were built with that run with it. They
# find its libraries, and no other one of conda's.
use_it() {
    local library
    mkdir -p "$folder/libraries" &&
        ldd "$prefix/lib/libmpi.so.40" | awk -v prefix="$prefix/" 'index($3, prefix) { print $3 }' |
        while read -r library; do ln -sf "$library" "$folder/libraries/" || return; done
    ln -sf "$prefix/lib/libmpi.so.40" "$folder/libraries/"
    export LD_LIBRARY_PATH=$folder/libraries PATH=$prefix/bin:$PATH
}

# What includes MPI's header can be compiled with this one, too.
compiles() {
    (cd "$top" && grep -rlE --include='*.c' '<mpi.h>|"mpi/front/' src jobs | grep -vE '/mpich/|^src/mpi/local/' |
        OMPI_CC=gcc xargs "$prefix/bin/mpicc" -fsyntax-only -std=c23 -D_GNU_SOURCE -Wall -Werror \
            -I include -I src -I jobs)
}

if [ "${CAIRN_OPENMPI5-}" = debian13 ] || ! command -v micromamba >/dev/null; then
    [ "${1-}" != install ] || set -- true
    exec bash "$here/openmpi5/debian13.sh" "$@"
fi
if ! conda_install ompi5; then
    echo "SKIPPED: OPEN MPI 5 IS NOT TESTED ON THIS MACHINE: $mpi_missing"
    exit 77
fi
[ "${1-}" != install ] || exit 0
. "$top/tests/mpi/common.sh"
compiles || fail "Cairn cannot be compiled with it"
use_it
ldd "$jobs/heat" | grep -q "libmpi.so.40 => $folder/libraries/" || fail "heat runs with another MPI"
. "$here/openmpi5/parts.sh"
. "$here/openmpi5/hosts.sh"
run_parts "${parts[@]}" across_hosts
