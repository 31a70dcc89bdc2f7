#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src include jobs CMakeLists.txt
# The sources compile without warnings against glibc 2.28, Linux 4.18 and HDF5 1.10.5 (RHEL 8). The
# old headers come from conda-forge, and are kept in ~/.cache/cairn/portable. core_alone.sh builds
# the core against glibc 2.28, so here that is done only for the rest.
. "$(dirname "$0")/../common.sh"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/cairn/portable
err=$room/err show=$room/err
cd "$top" || exit

# Only these headers are taken from this machine, so that none of its C library's gets in.
mkdir "$room/include"
for header in jansson.h jansson_config.h xxhash.h zlib.h zconf.h zstd.h zstd_errors.h liburing.h liburing \
    microhttpd.h otf2 hwloc.h hwloc curl elfutils dwarf.h gelf.h libelf.h rdma; do
    cp -rs -t "$room/include" /usr/include/{,"$(gcc -print-multiarch)"/}"$header" 2>/dev/null
    [ -e "$room/include/$header" ] || skip "the header $header is missing"
done
mapfile -t flags < <(grep -oE -e ' -W[a-z-]+' CMakeLists.txt | tr -d ' ')
[ "${#flags[@]}" -ge 8 ] || give_up "the warnings were not found in CMakeLists.txt"
flags+=(-Werror -fsyntax-only -std=c23 -D_POSIX_C_SOURCE=200809L -D_DEFAULT_SOURCE -D_GNU_SOURCE
    -DCAIRN_HAVE_URING -DCAIRN_HAVE_OTF2 -DCAIRN_HAVE_CURL -DCAIRN_HAVE_DW
    '-DCAIRN_LIBEXEC=""' '-DCAIRN_LIBRARIES=""' '-DCAIRN_LIBRARY_VERSION="0"'
    -DCAIRN_BUILT_ON_MPICH=0 -DCAIRN_OPEN_MPI_MAJOR=4 -DCAIRN_OWN_MPI=CAIRN_MPI_OPEN_MPI '-DCAIRN_FRONTS=""'
    -I include -I src -I jobs -isystem "$room/include")
mapfile -t open_mpi < <(mpicc --showme:incdirs | xargs printf -- '-isystem%s\n')
mapfile -t mpich < <(mpicc.mpich -show | grep -oE ' -I[^ ]+' | sed 's/ -I/-isystem/')
only_mpich='/mpich/|^src/mpi/local/'

# The C half of the Fortran module needs a header of the Fortran compiler.
find src jobs -name '*.c' ! -path 'src/fortran/*' | sort >"$room/all"
transparent='(transparent|foundation/arch/[a-z0-9_]+)/'

# compiles WHAT LIST COMPILER ARGUMENTS
compiles() {
    echo "- $1"
    grep -Ev "$only_mpich" "$2" | xargs -n 50 -P 2 "${@:3}" "${flags[@]}" "${open_mpi[@]}" 2>"$err" || fail "$1"
    grep -E "$only_mpich" "$2" | xargs -r "${@:3}" "${flags[@]}" "${mpich[@]}" 2>"$err" || fail "$1, with MPICH"
}

echo "- a build with CAIRN_TRANSPARENT=OFF needs none of its parts, also for its tests"
if cmake -S "$top" -B "$room/off" -G Ninja -DCAIRN_TRANSPARENT=OFF -DCMAKE_EXPORT_COMPILE_COMMANDS=ON >"$err" 2>&1; then
    sed -n 's/^ *"file": "\(.*\)",\?$/\1/p' "$room/off/compile_commands.json" | sort -u >"$room/built"
    expect_text "$room/built" '/src/command/supervisor/supervisor[.]c$' "the build without --transparent"
    grep -F "$top/" "$room/built" | sed "s|^$top/||" | grep -E '^(src|jobs|tests)/' >"$room/ours"
    grep -E "^src/$transparent" "$room/ours" >"$err"
    xargs -a "$room/ours" grep -L '^#if CAIRN_HAVE_TRANSPARENT' |
        xargs grep -lE "^#include \"$transparent" >>"$err"
    [ ! -s "$err" ] || fail "the build without --transparent has these files"
else
    fail "cmake -DCAIRN_TRANSPARENT=OFF"
fi

# from_conda NAME PACKAGE: installs it in $cache/NAME, unless it is there.
from_conda() {
    command -v micromamba >/dev/null && mkdir -p "$cache" && (
        flock 9
        [ ! -e "$cache/$1.installed" ] || exit 0
        rm -rf "${cache:?}/$1"
        timeout 300 micromamba create -y -q -p "$cache/$1" --override-channels -c conda-forge "${@:2}" >"$err" 2>&1 &&
            touch "$cache/$1.installed"
    ) 9>"$cache/lock"
}

if from_conda hdf5-1.10.5 --no-deps 'hdf5=1.10.5=nompi*'; then
    flags+=(-isystem "$cache/hdf5-1.10.5/include")
else
    left_out "HDF5 1.10.5: micromamba could not install it"
    read -ra hdf5 < <(pkg-config --cflags-only-I hdf5)
    flags+=("${hdf5[@]/#-I/-isystem}")
fi
processor=$(uname -m)
if from_conda glibc-2.28 "sysroot_linux-${processor/x86_/}=2.28"; then
    # The archive has a newer HDF5.
    {
        grep -E '^src/extras/|^jobs/(scan|counter|examples)' "$room/all"
        xargs -a "$room/all" grep -lE 'CAIRN_HAVE_CURL|\bH5[A-Z]'
    } | sort -u >"$room/rest"
    compiles "glibc 2.28" "$room/rest" gcc -DCAIRN_HAVE_TRANSPARENT=1 \
        -nostdinc -isystem "$(gcc -print-file-name=include)" \
        -isystem "$cache/glibc-2.28/$processor-conda-linux-gnu/sysroot/usr/include"
else
    left_out "glibc 2.28: micromamba could not install it"
fi
report
