#!/usr/bin/env bash
# timeout: 240
# wide
# covers: CMakeLists.txt src/CMakeLists.txt src/package include tests/mpi/package/parent
# Cairn as a part of another build, in C++ alone, from a tree without .git, with a shared libcairn:
# what that build is spared, and what the library shows. The objects are those of this build: only
# what links them is new.
. "$(dirname "$0")/../common.sh"

here=$top/tests/mpi/package/parent
tree=$room/tree
limit=120

mkdir "$tree"
cp -r "$top"/{CMakeLists.txt,LICENSE,include,src,jobs,slurm,data} "$tree"
export CAIRN_BUILD=$build
run cmake -S "$here" -B "$room/build" -DCAIRN_TREE="$tree" -DBUILD_SHARED_LIBS=ON -DCMAKE_C_COMPILER_LAUNCHER="$here/reuse" \
    -DCMAKE_BUILD_TYPE=RelWithDebInfo -DCMAKE_EXPORT_COMPILE_COMMANDS=ON --install-prefix "$room/installed"
expect_code 0 "the parent's cmake"
run cmake --build "$room/build" --parallel 2
expect_code 0 "the parent's build"
expect_no_text "$room/build/compile_commands.json" '-Werror|/jobs/(heat|scan)|/tests/' "what the parent compiles"
[ -x "$room/build/cairn/bin/cairn" ] || fail "the parent has no cairn command"
[ -z "$(find "$room/build" -name heat -o -name 'unit_*')" ] || fail "the parent has built jobs or tests"
run cmake --install "$room/build"
[ ! -d "$room/installed" ] || fail "the parent installs Cairn, unasked"

functions() { # of the headers in folder $1
    (cd "$1" && find cairn -name cairn.h -o -name transfer.h) | sed 's/.*/#include <&>/' |
        gcc -E -P -I"$1" - | tr '\n' ' ' | sed 's/[;{}]/\n/g' | grep -v 'typedef\|static inline' |
        grep -oE '\<cairn_[a-z0-9_]+\(' | tr -d '(' | sort -u
}
functions "$top/include" >"$room/declared"
nm -P -D --defined-only "$room"/build/cairn/src/libcairn.so | cut -d ' ' -f 1 | sort >"$room/shown"
diff "$room/declared" "$room/shown" >"$room/difference" ||
    show=$room/difference fail "the shared library shows something else than its headers declare"

export LD_LIBRARY_PATH=$room/build/cairn/src${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} LD_BIND_NOW=1
limit=60
echo "- the parent's own program"
run "$room/build/cairn/bin/cairn" run -n 3 --dir "$room/primes.cairn" -- "$room/build/primes"
expect_code 0 "primes"
expect_text "$out" '^primes below 3000000: 216816$' "primes"
report
