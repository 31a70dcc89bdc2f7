#!/usr/bin/env bash
# timeout: 240
# Cairn as others use it: installed into a prefix that was moved, found once by CMake and once by pkg-config; the examples, and a program
# that keeps its MPI calls, are built against it, killed, and compared with their undisturbed runs.
. "$(dirname "$0")/../common.sh"
cd "$room" || exit 1

prefix=$room/prefix
limit=120

run cmake --install "$build" --prefix "$room/first"
expect_code 0 "cmake --install"
mv "$room/first" "$prefix"
for file in bin/cairn libexec/cairn/{heat,scan,bank,coord,stations,philosophers,counter,farm} \
    share/cairn/slurm/{cairn.sh,heat.sbatch,resume.sbatch,transparent.sbatch} share/cairn/examples/ring.c \
    share/cairn/data/flights/2001-01-01.csv include/cairn/{cairn,coord}.h share/man/man1/cairn{,-run,-kv,-scan,-stations}.1 \
    share/bash-completion/completions/cairn; do
    [ -f "$prefix/$file" ] || fail "$file was not installed"
done
run "$("$prefix/bin/cairn" sbatch --print-path)/sbatch" --cairn-total-time=x --wrap true
expect_text "$err" '^cairn: sbatch: --cairn-total-time' "the installed sbatch for PATH"
expected=$(sed -n '/^sanity_check_paths/,/^}/p' "$top"/packaging/easybuild/*.eb |
    grep -oE "'[a-z]+/[^']+'" | tr -d "'" |
    sed 's/%s$/so/')
[ -n "$expected" ] || fail "the recipe for EasyBuild expects no files"
for file in $expected; do
    [ -e "$prefix/$file" ] || fail "$file, which the recipe for EasyBuild expects, was not installed"
done
libcairn=$(find "$prefix" -name libcairn.a)

echo "- cairn scan, which leaves the user's CAIRN_DIR alone"
run env CAIRN_DIR="$room/not-for-scan" "$prefix/bin/cairn" scan "$prefix/share/cairn/data/flights/2001-01-01.csv"
expect_code 0 "cairn scan"
expect_text "$out" '^ *count$' "cairn scan"
[ ! -e "$room/not-for-scan" ] || fail "cairn scan has used CAIRN_DIR"

echo "- only names of Cairn's own in libcairn.a, so that a program may use all others"
run nm -P -g --defined-only "$libcairn"
grep -v '^cairn_' "$out" | grep ' [A-Z] ' >"$room/others"
[ ! -s "$room/others" ] || show=$room/others fail "$(wc -l <"$room/others") other names in libcairn.a"
nm -P -g --defined-only "$build/src/libcairn_inside.a" | awk '/ [A-Z] / && !/^cairn_/ { print $1 }' | sort -u >"$room/names"
[ "$(wc -l <"$room/names")" -gt 100 ] || fail "the names inside were not found"
{
    printf '#include <stdlib.h>\nstatic void wrongly_called(void) { abort(); }\n'
    sed 's/.*/void &(void) __attribute__((alias("wrongly_called")));/' "$room/names"
} >"$room/names.c"

echo "- each header by itself, in C11 and C++17"
for header in "$prefix"/include/cairn/*.h; do
    printf '#include <cairn/%s>\nint main(void);\n' "$(basename "$header")" >"$room/header.c"
    for language in 'c -std=c11' 'c++ -std=c++17'; do
        # shellcheck disable=SC2086
        run gcc -x $language -Wall -Wextra -Wpedantic -Werror -fsyntax-only -I"$prefix/include" "$room/header.c"
        expect_code 0 "$(basename "$header") in $language"
    done
done

echo "- the examples, built through find_package"
run cmake -S "$prefix/share/cairn/examples" -B "$room/cmake" -DCMAKE_PREFIX_PATH="$prefix" -DCMAKE_BUILD_TYPE=Release
expect_code 0 "find_package(Cairn)"
run cmake --build "$room/cmake"
expect_code 0 "the examples, by CMake"

echo "- built through pkg-config, with functions of its own that are called as ours inside"
pkgconfig=$(find "$prefix" -name cairn.pc -printf '%h' -quit)
export PKG_CONFIG_PATH=$pkgconfig
read -ra flags <<<"$(pkg-config --cflags --libs cairn)"
run gcc -std=c11 -D_GNU_SOURCE -O2 "$prefix/share/cairn/examples/ring.c" "$room/names.c" -o "$room/by-pkg-config" "${flags[@]}"
expect_code 0 "ring, by pkg-config ${flags[*]}"

echo "- a program that keeps its MPI calls, through find_package"
mkdir "$room/exchange"
cat >"$room/exchange/CMakeLists.txt" <<'TEXT'
cmake_minimum_required(VERSION 3.22)
project(Exchange LANGUAGES C)
find_package(Cairn REQUIRED)
add_executable(exchange ${SOURCE})
target_link_libraries(exchange PRIVATE Cairn::cairnmpi)
TEXT
run cmake -S "$room/exchange" -B "$room/exchange/build" -DCMAKE_PREFIX_PATH="$prefix" \
    -DSOURCE="$top/tests/mpi/libcairnmpi/layer_exchange.c"
expect_code 0 "find_package(Cairn) for libcairnmpi"
run cmake --build "$room/exchange/build"
expect_code 0 "a program with libcairnmpi"

limit=60
CAIRN_KILL_WAITS=1 run "$prefix/bin/cairn" run --quiet -n 2 --dir "$room/dir" --interval 0.05 --kill 1@60% -- \
    "$room/exchange/build/exchange" 100 1000
expect_code 0 "a program with libcairnmpi, killed"
expect_text "$out" '^2 processes: the right answer$' "a program with libcairnmpi, killed"
expect_deaths 1 "a program with libcairnmpi"
rm -rf "$room/dir"

echo "- a job of Cairn's own, by its name"
run "$prefix/bin/cairn" run -n 2 -- heat --size 40 --steps 5
expect_code 0 "cairn run -- heat"
expect_text "$out" '^steps +5$' "cairn run -- heat"
echo "- cairn check finds its programs"
run "$prefix/bin/cairn" check --memory 1M --timeout "$patience"
show=$out expect_text "$out" '^ok +named ' "cairn check"
show=$out expect_no_text "$out" '^(impossible|not tried)' "cairn check"
if [ -d "$build/libexec/cairn" ]; then
    echo "- --transparent, on the plain example"
    [ "$(ls "$prefix/libexec/cairn/transparent")" = "$(ls "$build/libexec/cairn")" ] ||
        fail "not all its tools were installed"
    run "$prefix/bin/cairn" run -n 2 --dir "$room/dir" -- "$room/cmake/nbody" expected.orbit 30
    expect_text "$out" '^step +30 +energy' "nbody"
    cp "$out" "$room/expected"
    # The gate holds the script until it has been restored.
    # shellcheck disable=SC2016
    begin "$prefix/bin/cairn" run --transparent -n 2 --dir "$room/dir" --interval 0.1 -- \
        sh -c '"$0" orbit 30 && until [ -e gate ]; do sleep 0.1; done' "$room/cmake/nbody"
    until_true 60 has_committed "$room/dir" || give_up "--transparent took no snapshot"
    must_kill "$(ranks_of "$pid" | head -n 1)"
    touch gate
    finish
    expect_code 0 "--transparent"
    expect_text "$err" 'restarted from snapshot' "--transparent"
    expect_text "$room/dir/log/mpirun.log" "$prefix/libexec/cairn/transparent/cairn-companion" "--transparent"
    cmp -s "$out" "$room/expected" && cmp -s orbit expected.orbit || fail "--transparent: another answer"
    rm -rf "$room/dir"
fi
echo "- primes and ring under the installed cairn"
run "$prefix/bin/cairn" run -n 2 --dir "$room/primes.cairn" --interval 0.1 -- "$room/cmake/primes"
expect_code 0 "primes"
expect_text "$out" '^primes below 3000000: 216816$' "primes"
run "$prefix/bin/cairn" run -n 2 --dir "$room/ring.cairn" --interval 0.1 -- "$room/cmake/ring"
expect_code 0 "undisturbed"
expect_text "$out" '^ring of 2: [0-9a-f]{16}$' "undisturbed"
cp "$out" "$room/expected"

echo "- the ring that was built through pkg-config is killed, and has the same answer"
CAIRN_KILL_WAITS=1 run "$prefix/bin/cairn" run -n 2 --dir "$room/dir" --interval 0.1 --kill 1@60% -- \
    "$room/by-pkg-config"
expect_code 0 "killed"
expect_text "$err" 'restarted from snapshot [0-9]+' "killed"
cmp -s "$out" "$room/expected" || fail "killed: another answer"
report
