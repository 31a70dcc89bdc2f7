#!/usr/bin/env bash
# Makes DIRECTORY/cairn-VERSION-linux-PROCESSOR.tar.gz, as docs/internals/packaging.md describes.
#
#   make.sh DIRECTORY [CMAKE_OPTION...]
#
# conda-forge's packages and the build stay in DIRECTORY/archive for the next time.
set -euo pipefail
shopt -s nullglob
export LC_ALL=C
here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)

processor=$(uname -m)
platform=linux-${processor/x86_/} # as conda-forge calls it
tools=("gcc_$platform=16" "sysroot_$platform=2.28" 'cmake>=4.4' ninja pkg-config 'patchelf>=0.18' perl jq)
libraries=(openmpi=5.0 'hdf5=1.14.*=nompi*' libfabric libhwloc jansson xxhash zstd zlib elfutils)
libraries+=(libmicrohttpd libcurl liburing)
libraries+=(libxml2-devel liblzma-devel) # pkg-config asks for these
carrier=libexec/cairn/carrier

die() {
    echo "./dev package: $*" >&2
    exit 1
}

say() {
    printf '== %s\n' "$*" >&2
}

# quietly COMMAND...: shows its output only if it fails.
quietly() {
    "$@" >"$work/log" 2>&1 || { tail -n 40 "$work/log" >&2 && die "$1 failed; $work/log has its output"; }
}

# fetch PREFIX ARGUMENT...: a conda environment, unless it was made with these arguments in this place.
fetch() {
    [ "$(cat "$1/fetched" 2>/dev/null)" != "$*" ] || return 0
    rm -rf "$1" "$work/build"
    CONDA_OVERRIDE_GLIBC=2.28 CONDA_OVERRIDE_CUDA='' \
        quietly micromamba create -y --override-channels -c conda-forge -p "$@"
    echo "$*" >"$1/fetched"
}

# pack FILE DIRECTORY: a directory of the stage.
pack() {
    tar -C "$work/stage" --sort=name --owner=0 --group=0 --numeric-owner --mode=go-w,a+rX -czf "$1" "$2"
}

build() {
    quietly cmake -S "$top" -B "$work/build" -G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo \
        -DCMAKE_C_FLAGS_RELWITHDEBINFO='-O2 -DNDEBUG' -DCMAKE_C_COMPILER="$cc" \
        -DCMAKE_C_FLAGS="-ffile-prefix-map=$top/= -ffile-prefix-map=$work/=" \
        -DCMAKE_PREFIX_PATH="$conda" -DMPI_C_COMPILER="$conda/bin/mpicc" -DCAIRN_MPICH_INCLUDE="$work/mpich/include" \
        -DCMAKE_INSTALL_LIBDIR=lib -DCAIRN_CARRIER_PREFIX="../$carrier" -DBUILD_TESTING=OFF \
        -DCAIRN_WITH_{FABRIC,DW,CURL,URING,MICROHTTPD}=ON -DCAIRN_WITH_{FORTRAN,OTF2}=OFF "$@"
    quietly cmake --build "$work/build" --parallel "$(nproc)"
}

[ $# -gt 0 ] || die "usage: $0 DIRECTORY [CMAKE_OPTION...]"
case "$(uname -s) $processor" in
'Linux x86_64') largest_page=4096 ;;
'Linux aarch64') largest_page=65536 ;;
*) die "the archive can be made only on Linux, on x86-64 or aarch64" ;;
esac
command -v micromamba >/dev/null ||
    die "micromamba is not in PATH. It is a single program, which needs no root: get it as the Mamba project's" \
        "manual says under \"Micromamba Installation\", or by: conda install -c conda-forge micromamba"
mkdir -p "$1/archive"
output=$(cd "$1" && pwd -P)
work=$output/archive
conda=$work/conda
cc=$conda/bin/$processor-conda-linux-gnu-gcc
[[ $work$top != *[[:space:]]* ]] || die "conda-forge's compilers do not work in a path with a space: $work"

say "fetching conda-forge's packages"
fetch "$conda" "${tools[@]}" "${libraries[@]}"
fetch "$work/mpich" --no-deps mpich=4.3 # of these two only the headers are used
fetch "$work/fabric" --no-deps libfabric=1.22

# Loaded modules and active environments must not reach the build.
unset CC CFLAGS CPPFLAGS LDFLAGS CPATH C_INCLUDE_PATH LIBRARY_PATH LD_LIBRARY_PATH LD_RUN_PATH CMAKE_PREFIX_PATH \
    PKG_CONFIG_PATH HDF5_ROOT MPI_HOME DESTDIR "${!OMPI_@}" "${!OPAL_@}"
export PATH=$conda/bin:$PATH PKG_CONFIG_LIBDIR=$conda/lib/pkgconfig:$work/fabric/lib/pkgconfig

say "building Cairn"
build "${@:2}"
name=cairn-$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$work/build/CMakeCache.txt")
tree=$work/stage/$name

say "collecting and checking its files"
. "$here/collect.bash"
. "$here/source.bash"
. "$here/check.bash"
rm -rf "$work/stage"
umask 022
collect
add_source
check

archive=$output/$name-linux-$processor.tar.gz
pack "$archive.new" "$name"
mv "$archive.new" "$archive"
echo "$archive"
