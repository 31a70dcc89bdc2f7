#!/bin/sh
# Files that call each other in a circle, directly or through others, can only be read all at once.
# None of these folders has such a circle.
# usage: loops.sh NM BUILD_DIR FOLDER...
set -eu
nm=$1 build=$2
shift 2
found=0
calls=$(mktemp)
trap 'rm -f "$calls" "$calls.loop"' EXIT
for folder in "$@"; do
    # "CALLER CALLED" of all pairs of files. A file may be built for several libraries. Other builds, which lie
    # in this one, may be of other sources.
    find "$build/src" "$build/jobs" -path "*.dir/$folder/*.c.o" | sort -t / -k 2 | xargs "$nm" -A | awk '
        { file = $1; sub(/:.*/, "", file); sub(/.*\.dir\//, "", file); sub(/\.o$/, "", file) }
        $(NF - 1) == "U" { needs[file " " $NF]; next }
        $(NF - 1) ~ /^[TDRB]$/ { home[$NF] = file }
        END {
            for (pair in needs) {
                split(pair, part, " ")
                if (part[2] in home && home[part[2]] != part[1]) {
                    print part[1], home[part[2]]
                }
            }
        }' | sort -u >"$calls"
    count=$(wc -l <"$calls")
    [ "$count" -gt 0 ] || { echo "loops: no calls are seen in $folder" >&2; exit 1; }
    if tsort "$calls" 2>"$calls.loop" >/dev/null; then
        echo "$folder: $count pairs of files, no circle"
    else
        echo "$folder: these files call each other in a circle:" >&2
        sed '1d; s/^tsort: /  /' "$calls.loop" >&2
        found=1
    fi
done
exit "$found"
