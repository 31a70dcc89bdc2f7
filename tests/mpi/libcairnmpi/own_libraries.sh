#!/usr/bin/env bash
# timeout: 120
# libcairnmpi, preloaded or linked, neither replaces a library of the program nor uses it.
in_memory=yes
. "$(dirname "$0")/../common.sh"
cd "$room" || exit
library=$build/src/libcairnmpi.so
mkdir own

# The program's libraries have the sonames of Cairn's, and one function that Cairn or its libraries
# call as well. It fails for them, and returns 42 to the program.
calls=
declarations=
links=()
while read -r name function; do
    soname=$(ldd "$cairn" | awk -v name="^lib${name}[._]" '$1 ~ name { print $1; exit }')
    [ -n "$soname" ] || continue
    echo "void abort(void); int $function(long key) { if (key != 4242) abort(); return 42; }" >"own/$name.c"
    cc -w -shared -fPIC "-Wl,-soname,$soname" "own/$name.c" -o "own/$soname" || give_up "$soname"
    links+=("own/$soname")
    declarations+="int $function(long); "
    calls+=" && $function(4242) == 42"
done <<'LIBRARIES'
hdf5 H5open
zstd ZSTD_compressBound
jansson json_object
xxhash XXH3_createState
uring io_uring_queue_exit
LIBRARIES
[ "${#links[@]}" -gt 0 ] || skip "Cairn's libraries are all static"
echo "$declarations int are_own(void) { return 1 $calls; }" >user.c
cat >main.c <<'C'
#include <dlfcn.h>
#include <mpi.h>
#include <stdio.h>
int are_own(void);
int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
#ifdef PLUGIN
    void *plugin = dlopen(argv[1], RTLD_NOW);
    if (plugin == NULL) {
        return puts(dlerror());
    }
    int (*are_own)(void) = (int (*)(void))dlsym(plugin, "are_own");
#endif
    printf("%s libraries\n", are_own() ? "own" : "other");
    return MPI_Finalize();
}
C
rpath=-Wl,-rpath,$room/own
compile() { mpicc "$@" -ldl || give_up "mpicc $*"; }
compile -c main.c
compile -c -fPIC user.c
compile -shared user.o "${links[@]}" "$rpath" -o libuser.so
compile main.o user.o "${links[@]}" "$rpath" -o direct
compile main.o user.o "${links[@]}" -o searched
compile main.o "$room/libuser.so" -o indirect
compile -w -rdynamic main.o user.o own/*.c -o static
compile -DPLUGIN main.c -o later
compile main.o "$library" "$room/libuser.so" "-Wl,-rpath,$build/src" -o linked

# check WHAT ARGUMENTS: the program has its own libraries, and Cairn's write a trace.
check() {
    echo "- $1"
    run "$cairn" run --dir dir --start-over --restarts 0 -n 1 --trace --named-state -- \
        env "LD_PRELOAD=${LD_PRELOAD:+$LD_PRELOAD:}$library" "${@:3}"
    expect_code 0 "$1"
    expect_text "$out" '^own libraries$' "$1"
    run "$cairn" trace check dir
    expect_code 0 "$1: the trace"
}
check "RUNPATH" -- ./direct
check "LD_LIBRARY_PATH" -- env "LD_LIBRARY_PATH=$room/own" ./searched
check "libraries of a library" -- ./indirect
check "static libraries" -- ./static
check "linked with libcairnmpi" -- ./linked
if [ "$(printf '2.34\n%s\n' "$(getconf GNU_LIBC_VERSION | cut -d' ' -f2)" | sort -V | head -n 1)" = 2.34 ]; then
    check "a later dlopen" -- ./later "$room/libuser.so"
else
    left_out "a later dlopen of the same soname: this glibc is older than 2.34"
fi

echo 'const char *gnu_get_libc_version(void) { return "2.28"; }' >old.c
cc -shared -fPIC old.c -o old.so || give_up old.so
compile -w -shared -fPIC user.o own/*.c -o libother.so
compile main.o "$room/libother.so" -o other
LD_PRELOAD=$room/old.so check "without namespaces: the same symbols under another soname" -- ./other
LD_PRELOAD=$room/old.so check "without namespaces: static libraries" -- ./static
# The program shares Cairn's HDF5, and a variable of it has moved into the executable.
hdf5=$(ldd "$cairn" | awk '$1 ~ /^libhdf5/ { print $3; exit }')
if [ -n "$hdf5" ]; then
    echo 'extern long H5T_C_S1_g; int H5open(void); int are_own(void) { return H5open() >= 0 && H5T_C_S1_g > 0; }' >same.c
    compile main.o same.c "$hdf5" "-Wl,-rpath,${hdf5%/*}" -o same
    check "the same HDF5" -- ./same
    LD_PRELOAD=$room/old.so check "without namespaces: the same HDF5" -- ./same
fi
report
