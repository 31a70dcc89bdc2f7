#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src/mpi/front
# The front of MPICH's family compiles with the mpi.h of each release, and then has the same
# functions. So each build serves the programs of all releases.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

front=$build/libexec/cairn/libcairn-front-mpich.so
[ -e "$front" ] || skip "this build has no front for MPICH"
mapfile -t sources < <(find "$top"/src/mpi/{front,local} "$top/src/transparent/remote/mpich" \
    -name '*.c' ! -path '*/openmpi/*')

exported() {
    nm -D --defined-only "$1" | awk '$3 ~ /^MPI/ { print $3 }' | sort
}

exported "$front" >"$room/expected"
releases=(mpich3 mpich5) compilers=()
for mpi in "${releases[@]}"; do
    conda_mpi "$mpi"
    gcc -std=c23 -D_GNU_SOURCE -DHAVE_VISIBILITY -Wall -Wextra -Wconversion -Wmissing-prototypes -Werror \
        -fvisibility=hidden -fPIC -shared -isystem "$mpi_prefix/include" -I "$top/include" -I "$top/src" \
        "${sources[@]}" -o "$room/$mpi.so" &
    compilers+=($!)
done
wait "${compilers[@]}"
for mpi in "${releases[@]}"; do
    [ -e "$room/$mpi.so" ] || give_up "the front cannot be compiled with $mpi"
    exported "$room/$mpi.so" | diff "$room/expected" - >"$room/difference" ||
        show=$room/difference fail "with $mpi the front has other functions"
done
report
