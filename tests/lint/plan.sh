#!/bin/sh
# Each wide or site test covers some code, and every path that it names exists. The shards of
# `./dev test all long` together have each test of this build once.
# usage: plan.sh SOURCE_DIR BUILD_DIR
set -eu
cd "$1"
export CAIRN_BUILD="$2"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# tests CTEST_OPTION...
tests() {
    echo "subdirs(\"$CAIRN_BUILD\")" >"$work/CTestTestfile.cmake"
    ctest --test-dir "$work" -N --label-exclude main "$@" | sed -n 's/^ *Test *#[0-9]*: //p'
}

tests/plan covers >"$work/covers"
{
    while read -r name path; do
        [ -e "$path" ] && [ "${path%/}" = "$path" ] || echo "$name covers '$path', which is no path of this tree"
    done <"$work/covers"
    for name in $(tests --label-regex 'wide|sites'); do
        grep "^$name " "$work/covers" | grep -qv ' tests/' || echo "$name needs a line '# covers: PATH...'"
    done

    { tests && echo lint && echo sanitizers; } | sort >"$work/whole"
    for shard in 1 2 3; do
        tests/plan all long --shard $shard/3
    done | awk '!/^#/ { print $2 }' | sort | diff "$work/whole" - || echo "the shards are not the whole"
} >"$work/faults"
cat "$work/faults"
[ ! -s "$work/faults" ]
