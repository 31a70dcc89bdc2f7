#!/usr/bin/env bash
# timeout: 240
# wide
# covers: CMakeLists.txt src/CMakeLists.txt src/package include tests/mpi/package/parent
# Cairn as a part of another build, in C++ alone, from a tree without .git, with a shared libcairn:
# what that build is spared, what the library shows, and that programs run with it that were built
# with the first released headers (tests/released/include). The objects are those of this build:
# only what links them is new.
. "$(dirname "$0")/../common.sh"

here=$top/tests/mpi/package/parent
tree=$room/tree
released=$top/tests/released/include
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

echo "- a program that was linked to the first released libcairn.so.0"
functions "$released" >"$room/functions"
[ "$(wc -l <"$room/functions")" -eq 82 ] || fail "$(wc -l <"$room/functions") functions instead of 82 in $released"
mkdir "$room/then"
sed 's/.*/void &(void);\nvoid &(void)\n{\n}/' "$room/functions" >"$room/then/cairn.c"
gcc -shared -fPIC -Wl,-soname,libcairn.so.0 "$room/then/cairn.c" -o "$room/then/libcairn.so" || fail "the library of then"
run mpicc -std=c11 -D_GNU_SOURCE -O2 -I"$released" "$top/tests/released/program.c" -o "$room/then/program" -L"$room/then" -lcairn
expect_code 0 "a program of then"
export LD_LIBRARY_PATH=$room/build/cairn/src${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} LD_BIND_NOW=1
limit=60
dir=$room/dir
begin "$room/build/cairn/bin/cairn" run -n 3 --spares 1 --interval 0.1 --clock vector --dir "$dir" -- "$room/then/program"
until_true 30 has_committed "$dir" || give_up "no snapshot"
victim=$(rank_pid "$dir" 1)
kill -KILL "$victim" || give_up "process 1 was not there to be killed"
finish
expect_code 0 "the program of then"
[ "$(grep -c '^process [0-2] of 3: as it was$' "$out")" -eq 3 ] || fail "not all three processes came to their end"

echo "- the parent's own program"
run "$room/build/cairn/bin/cairn" run -n 3 --dir "$room/primes.cairn" -- "$room/build/primes"
expect_code 0 "primes"
expect_text "$out" '^primes below 3000000: 216816$' "primes"
report
