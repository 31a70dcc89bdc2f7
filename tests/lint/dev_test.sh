#!/usr/bin/env bash
# What `./dev build` decides on machines of several kinds. Each machine is a PATH with a few real
# tools, and with stand-ins that note their calls. Nothing is installed or compiled.
set -eu
top=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p tree/.ci tree/tests tree/build basic
cp "$top/dev" tree && cp "$top"/.ci/{cores,install} tree/.ci && cp "$top/tests/plan" tree/tests
for tool in bash cat cut dirname env grep nproc sed uname; do
    ln -s "$(command -v $tool)" basic
done

# tool DIRECTORY/NAME [CODE]
tool() {
    mkdir -p "${1%/*}"
    printf '#!/bin/sh\necho "%s $*" >>%s/calls\n%s\n' "${1##*/}" "$work" "${2-}" >"$1"
    chmod +x "$1"
}

# machine WHAT [TOOL...]: an ordinary user's Debian, whose sudo wants a password.
machine() {
    what=$1
    rm -rf bin conda tree/build/*
    tool bin/id 'echo 1000'
    tool bin/apt-get
    tool bin/sudo 'exit 1'
    for name in "${@:2}"; do
        tool "$name"
    done
}

fail() {
    echo "FAILED: $what: $*"
    cat calls out
    exit 1
}

# dev STATUS COMMAND [VARIABLE=VALUE...]
dev() {
    local status=0
    : >calls
    env -i PATH="$work/conda/bin:$work/bin:$work/basic" "${@:3}" tree/dev "$2" >out 2>&1 </dev/null || status=$?
    [ "$status" -eq "$1" ] || fail "status $status"
    ! grep '^sudo' calls | grep -qv '^sudo -n ' || fail "sudo may ask for a password"
}

has() {
    grep -qE -- "$2" "$1" || fail "$1 lacks: $2"
}

lacks() {
    ! grep -qE -- "$2" "$1" || fail "$1 has: $2"
}

machine "nothing is there"
for command in build demo test; do
    dev 1 $command
    has out '^  conda create -n cairn .*conda-forge .*hdf5.* && conda activate cairn$'
    has out '^  sudo apt-get install '
    lacks out 'mpich|microhttpd'
    lacks calls apt-get
done
head -n 1 out | grep -qE '^./dev test will take about [0-9]+ minutes' || fail "the first line has no time"

machine "CMake misses a library in an active environment" bin/{micromamba,pkg-config}
tool bin/cmake 'echo no jansson; exit 1'
dev 1 build CONDA_PREFIX="$work/conda" CONDA_DEFAULT_ENV=mine
has out '^no jansson$'
has out '^  micromamba install .* zlib cunit$'

machine "modules, without Ninja or zlib" bin/{cmake,mpicc}
tool bin/pkg-config 'exit 1'
dev 0 build CC=icx
has calls '^cmake --preset local -G Unix Makefiles -DBUILD_TESTING=OFF -DCAIRN_SCAN=OFF -DCAIRN_VIEWERS=OFF'
has calls '^cmake --build build'
lacks calls 'sudo|apt-get|rm -rf'

what="the same tools again, and then another compiler"
grep -o 'CAIRN_DEV_TOOLS.*,' calls >tree/build/CMakeCache.txt
dev 0 build CC=icx
lacks calls 'rm -rf'
dev 0 build CC=clang
has calls '^cmake -E rm -rf build/CMakeCache.txt'

machine "a conda environment" conda/bin/{cc,x86_64-conda-linux-gnu-cc,mpicc,ninja,pkg-config}
tool conda/bin/cmake "echo \"\$CC in \$CMAKE_PREFIX_PATH and \$PKG_CONFIG_LIBDIR\" >>$work/calls"
dev 0 build CONDA_PREFIX="$work/conda"
has calls '^cmake --preset local -G Ninja -DBUILD_TESTING=OFF -DCAIRN_DEV'
has calls "^$work/conda/bin/x86_64-conda-linux-gnu-cc in $work/conda and $work/conda/lib/pkgconfig"
lacks calls sudo

what="the tests in a conda environment"
tool tree/tests/run
dev 0 test CONDA_PREFIX="$work/conda"
has calls '^cmake --preset local -G Ninja -DBUILD_TESTING=ON'
has calls '^run basic$'
lacks calls sudo
echo CUNIT:FILEPATH=CUNIT-NOTFOUND >tree/build/CMakeCache.txt
dev 1 test CONDA_PREFIX="$work/conda"
has out 'the tests need CUnit'

machine "sudo without a password, and a newer compiler" bin/{cmake,ninja,pkg-config,sudo}
tool bin/gcc 'echo 99'
dev 0 build
has calls '^sudo -n .*apt-get install .*openmpi-bin'
has calls '^cmake --preset local -G Ninja -DBUILD_TESTING=ON'

if grep -qsE '^1[23][.]' /etc/debian_version; then
    what="root, with the compiler of CI"
    tool bin/id 'echo 0'
    tool bin/gcc 'echo 16.2.0'
    dev 0 build
    has calls '^apt-get install '
    has calls '^cmake --preset release '
    lacks calls sudo
fi

machine "aarch64 needs no packages of x86-64, and its demo is the same" bin/{cmake,mpicc,pkg-config}
tool bin/uname 'echo aarch64'
sed -i 's,^\(lint  *\)/usr/,\1/absent/,; /^PATH=/d' tree/.ci/install
! env -i PATH="$work/bin:$work/basic" tree/.ci/install wide sites lint >out 2>&1 || fail "nothing is missing"
has out 'apt-get install .*clang-tidy'
lacks out 'x86|aarch64|-cross'
mkdir -p tree/src/foundation/arch/aarch64
tool bin/cmake 'exit 1'
dev 1 demo
has calls '^cmake --preset local .*-DCAIRN_SCAN=OFF'

# This sudo runs nothing, and the PATH has neither tee, chmod nor rm. The file's path is the test's own.
machine "servers are installed through sudo"
tool bin/sudo "case \$2 in tee) cat >$work/policy ;; esac"
sed -i "s,/usr/sbin/policy-rc.d,$work/absent/policy-rc.d,g" tree/.ci/install
: >calls
env -i PATH="$work/bin:$work/basic" tree/.ci/install sites >out 2>&1 </dev/null || fail "status $?"
has policy '^exit 101$'
[ "$(sed -n 's/^sudo -n \([a-z-]*\).*/\1/p' calls | paste -sd' ')" = 'true apt-get tee chmod env systemctl rm' ] ||
    fail "sudo was asked for something else"
has calls '^sudo -n rm -f .*/policy-rc.d$'
