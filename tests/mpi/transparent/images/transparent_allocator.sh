#!/bin/bash
# Cairn's libraries add no call of the program's own allocator before main.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

source=$top/tests/mpi/transparent/images/plain_allocator.c
libraries=()
cc -shared -x c /dev/null -o "$room/empty.so" || give_up "a library cannot be built"
for i in {1..100}; do
    cp "$room/empty.so" "$room/empty$i.so" && libraries+=("$room/empty$i.so")
done

# build_with COMPILER OPTION...: also sets $plain to the program's output without Cairn. A missing
# library makes it exit before MPI_Init.
build_with() {
    built=$*
    "$@" -fno-builtin "$source" -ldl -o "$room/program" || give_up "$built: the program cannot be built"
    plain=$("$room/program" missing.so)
    [ -n "$plain" ] || give_up "$built: the program does not run"
}

# expect_same_calls WORD...: these come between `cairn` and the program.
expect_same_calls() {
    fresh
    run "${as_user[@]}" "$cairn" "$@" "$room/program" "${libraries[@]}"
    expect_code 0 "$built, cairn $*"
    [ "$(sort -u "$out")" = "$plain" ] || fail "$built, cairn $*: $(sort -u "$out"), instead of $plain"
}

build_with cc -DSERIAL
expect_same_calls
expect_same_calls mpirun -n 1

build_with mpicc
expect_same_calls mpirun -n 1
expect_same_calls run --named-state -n 1 --spares 1 -- "${on_libcairnmpi[@]}"

# The libraries below MPICH allocate, by amounts that depend on the environment. So this one has
# only the names by which Cairn knows MPICH, and a function that the front lacks.
if [ -e "$build/libexec/cairn/libcairn-front-mpich.so" ]; then
    printf 'void %s(void) {}\n' PMPI_{Init,Type_commit,Aint_add,Unknown} MPIR_Dup_fn >"$room/mpi.c"
    echo 'int PMPI_Unknown(void); int unused(void) { return PMPI_Unknown(); }' >"$room/caller.c"
    cc -shared -fPIC "$room/mpi.c" -o "$room/libmpi.so" || give_up "libmpi.so cannot be built"
    build_with cc -DSERIAL "$room/caller.c" -Wl,--no-as-needed "$room/libmpi.so"
    expect_same_calls
else
    left_out "a program of MPICH"
fi
report
