#!/bin/sh
# The top of src has only the wings, which ARCHITECTURE.md names. A file includes no header of a later
# wing, so the core has none of an optional part. Of these, only serve includes the others. The build
# declares its modules in the same order, so lint.layers holds the calls to it.
# usage: wings.sh SOURCE_DIR MODULES_FILE
set -eu
cd "$1"
wings='foundation protocols rank mpi fortran transparent command extras package'

# Reads lines FILE:#include "HEADER", and prints those that lead upwards or into another optional part.
upwards() {
    awk -F '[:"]' -v wings="$wings" '
        BEGIN { for (i = split(wings, name, " "); i > 0; i--) height[name[i]] = i }
        { split($1, from, "/"); split($3, to, "/") }
        height[to[1]] > height[from[1]] ||
        (from[1] == "extras" && to[1] == "extras" && from[2] != to[2] && from[2] != "serve") { print }'
}

status=0
fail() {
    echo "wings: $*" >&2
    status=1
}

for sample in 'rank/hooks.c:#include "extras/tables/rank/tables.h"' \
    'foundation/os/file.h:#include "protocols/clock/clock.h"' \
    'extras/scan/cli/data.c:#include "extras/tables/history/history.h"'; do
    [ -n "$(echo "$sample" | upwards)" ] || fail "this would not be found: $sample"
done
includes=$(cd src && grep -rE '^# *include "' -- *)
[ "$(echo "$includes" | wc -l)" -gt 1000 ] || fail "the includes were not found"
found=$(echo "$includes" | upwards)
[ -z "$found" ] || fail "$found"

for directory in src/*/; do
    name=$(basename "$directory")
    echo " $wings " | grep -q " $name " || fail "$directory is no wing"
    grep -q "\`$name/\`" ARCHITECTURE.md || fail "ARCHITECTURE.md does not explain $name/"
done
declared=$(sed 's/[_ ].*//' "$2" | uniq | paste -s -d ' ')
expected=$(echo "$wings" | tr ' ' '\n' | grep -Fx "$(echo "$declared" | tr ' ' '\n')" | paste -s -d ' ')
[ "$declared" = "$expected" ] || fail "src/CMakeLists.txt declares its modules in this order: $declared"
exit $status
