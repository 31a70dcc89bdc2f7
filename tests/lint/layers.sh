#!/bin/sh
# No room of src/ calls one that stands above it, or includes a header of one. No file is in two rooms.
# usage: layers.sh NM FILE [SRC]    FILE: a room a line, the lowest first: its name, its object files
set -eu
nm=$1
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
# shellcheck disable=SC2046
"$nm" -Ap $(cut -d' ' -f2- "$2") | awk '
    NR == FNR { for (i = 2; i <= NF; i++) room[$i] = $1; next }
    { path = $1; sub(/:[0-9a-f]*$/, "", path) }
    $2 == "U" { print "calls", $3, room[path], $1 }
    $2 ~ /^[TDBRVW]$/ { print "has", $3, room[path], $1 }' "$2" - >"$room/names"
# What each file includes, both as SRC has them.
[ $# -lt 3 ] || (cd "$3" && find . -name '*.[ch]' -exec grep -H '^#include "' {} +) |
    sed -E 's/^\.\/([^:]*):#include "([^"]*)".*/includes \2 \1/' >>"$room/names"
# Where a function is, then who calls it. A file is of the room that its source is in. A header without
# a source serves all rooms of its folder: it may include what the highest may, and be included as
# the lowest may be.
sort -s -k1,1r "$room/names" | awk -v list="$2" -v source="${3-}" '
    function folder(path) { return path ~ /\// ? substr(path, 1, match(path, /\/[^\/]*$/) - 1) : "." }
    function room_of(path, of_folder) {
        sub(/\.[ch]$/, "", path)
        return path in file_room ? file_room[path] : folder(path) in of_folder ? of_folder[folder(path)] : ""
    }
    BEGIN {
        while ((getline line <list) > 0) {
            count = split(line, words, " ")
            height[words[1]] = ++rooms
            for (i = 2; i <= count; i++) {
                path = words[i]
                sub(/.*\.dir\/(\.\/)?/, "", path)
                sub(/\.c\.o$/, "", path)
                if (path in file_room) {
                    complain(path ".c is in " file_room[path] " and in " words[1])
                }
                file_room[path] = highest[folder(path)] = words[1]
                if (!(folder(path) in lowest)) {
                    lowest[folder(path)] = words[1]
                }
            }
        }
    }
    function complain(what) {
        if (what ~ /\((base|rundir|client|supervisor)\) (calls|includes)/) { return } # not cut yet
        print "rooms: " what
        bad++
    }
    $2 ~ /^MPI_/ { next } # libcairnmpi has them too, for others
    $1 == "has" { home[$2] = $3 }
    $1 == "calls" { calls++ }
    $1 == "calls" && $2 in home && height[home[$2]] > height[$3] {
        sub(/:$/, "", $4)
        complain($4 " (" $3 ") calls " $2 " of " home[$2] ", which comes later in the list")
    }
    $1 == "includes" {
        to = room_of($2, lowest)
        from = room_of($3, highest)
        if (to != "" && from != "") {
            includes++
            if (height[to] > height[from]) {
                complain($3 " (" from ") includes " $2 " of " to ", which comes later in the list")
            }
        }
    }
    END {
        if (rooms < 2 || calls == 0 || (source != "" && includes == 0)) {
            print "rooms: nothing was looked at"
            bad++
        }
        print rooms " rooms, " calls " calls, " includes + 0 " includes, " bad + 0 " faults"
        exit bad > 0
    }'
