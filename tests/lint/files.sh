#!/bin/sh
# A header that says "A file calls only those above it" lists files, and is held to it: none of them
# calls one that comes later in the list.
# usage: files.sh NM SOURCE_DIR BUILD_DIR
set -eu
nm=$1 source=$2 build=$3
list=$(mktemp)
trap 'rm -f "$list" "$list.objects"' EXIT
find "$build/src" "$build/jobs" -name '*.c.o' >"$list.objects"
headers=$(cd "$source" && grep -rlE 'calls only those above it|^ \* calls only those above it' src jobs --include='*.h')
[ -n "$headers" ] || { echo "files: no header has such a list" >&2; exit 1; }
for header in $headers; do
    folder=$(dirname "${header#*/}")
    names=$(sed '/\*\//q' "$source/$header" | sed -n 's/^ \*   \([a-z_/]*\.c\)  *.*/\1/p')
    : >"$list"
    for name in $names; do
        object=$(grep -m 1 -E "\.dir/$folder/(messages/)?$name\.o" "$list.objects") || true
        [ -n "$object" ] || { echo "files: $header lists $name, which is not built" >&2; exit 1; }
        echo "$name $object" >>"$list"
    done
    printf '%s: ' "$header"
    sh "$source/tests/lint/layers.sh" "$nm" "$list"
done
