#!/usr/bin/env bash
# tests/sim/cached.sh runs a simulator again after a change of any input, and after a failure.
set -eu
cached=$(cd "$(dirname "$0")/../sim" && pwd)/cached.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export XDG_CACHE_HOME=$work/cache
unset CAIRN_CACHED TABLES_MODE

# expect ran|cached|failed WHAT ARGUMENT...
expect() {
    local got=cached
    rm -f has-run
    if ! "$cached" sim.toy "${@:3}" >out 2>&1; then
        got=failed
    elif [ -e has-run ]; then
        got=ran
    fi
    [ "$got" = "$1" ] && return
    echo "FAILED: $2: $got instead of $1"
    cat out
    exit 1
}

printf '%s\n' '#!/bin/sh' 'touch has-run' '[ ! -e meddle ] || echo >>page' '[ ! -e fail ]' >toy
printf '%s\n' '#!/bin/sh' 'exec cc "$@"' >compiler
chmod +x toy compiler
mkdir src
echo '#include "core.h"' >src/core.c
echo 'file src/core.c' >list
touch page world.a src/{core,other}.h

touch fail
expect failed "a failure" ./toy page
expect failed "the same failure" ./toy page
rm fail
expect ran "the first pass" ./toy page
expect cached "the same inputs" ./toy page
expect ran "another argument" ./toy page --seeds 2
TABLES_MODE=other expect ran "another variable" ./toy page
XDG_CACHE_HOME=/dev/null expect ran "a cache that cannot be written" ./toy page
for file in toy page; do
    echo >>"$file"
    expect ran "a change of $file" ./toy page
done

: >page && touch meddle
expect ran "an input that changes during the run" ./toy page --seeds 3
: >page && rm meddle
expect ran "the input as it was before that run" ./toy page --seeds 3

mutants=(--mutants ./compiler "$work" list ./toy "toy=world.a,-lm")
expect ran "mutants" "${mutants[@]}"
echo >>src/other.h
expect cached "a header that no mutant includes" "${mutants[@]}"
for file in compiler list world.a src/core.c src/core.h; do
    echo >>"$file"
    expect ran "a change of $file" "${mutants[@]}"
done
rm src/core.h
expect ran "a missing header" "${mutants[@]}"
expect ran "the header is still missing" "${mutants[@]}"
