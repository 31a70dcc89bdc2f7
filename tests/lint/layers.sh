#!/bin/sh
# No module of src/ calls one that stands above it, or includes a header of one. No file is in two modules.
# usage: layers.sh NM FILE [SRC]    FILE: a module a line, the lowest first: its name, its object files
set -eu
nm=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck disable=SC2046
"$nm" -Ap $(cut -d' ' -f2- "$2") | awk '
    NR == FNR { for (i = 2; i <= NF; i++) module[$i] = $1; next }
    { path = $1; sub(/:[0-9a-f]*$/, "", path) }
    $2 == "U" { print "calls", $3, module[path], $1 }
    $2 ~ /^[TDBRVW]$/ { print "has", $3, module[path], $1 }' "$2" - >"$work/names"
# What each file includes, both as SRC has them.
[ $# -lt 3 ] || (cd "$3" && find . -name '*.[ch]' -exec grep -H '^#include "' {} +) |
    sed -E 's/^\.\/([^:]*):#include "([^"]*)".*/includes \2 \1/' >>"$work/names"
# Where a function is, then its callers. A file is of the module that its source is in. A header without
# a source serves all modules of its directory: it may include what the highest may, and be included as
# the lowest may be.
sort -s -k1,1r "$work/names" | awk -v list="$2" -v source="${3-}" '
    function directory(path) { return path ~ /\// ? substr(path, 1, match(path, /\/[^\/]*$/) - 1) : "." }
    function module_of(path, of_directory) {
        sub(/\.[ch]$/, "", path)
        if (path in file_module) {
            return file_module[path]
        }
        return directory(path) in of_directory ? of_directory[directory(path)] : ""
    }
    BEGIN {
        while ((getline line <list) > 0) {
            count = split(line, words, " ")
            height[words[1]] = ++modules
            for (i = 2; i <= count; i++) {
                path = words[i]
                sub(/.*\.dir\/(\.\/)?/, "", path)
                sub(/\.c\.o$/, "", path)
                if (path in file_module && file_module[path] != words[1]) {
                    complain(path ".c is in " file_module[path] " and in " words[1])
                }
                file_module[path] = highest[directory(path)] = words[1]
                if (!(directory(path) in lowest)) {
                    lowest[directory(path)] = words[1]
                }
                if (directory(directory(path)) == "mpi") { # mpi/back.h is alone in its directory
                    highest["mpi"] = words[1]
                    lowest["mpi"] = lowest["mpi"] == "" ? words[1] : lowest["mpi"]
                }
            }
        }
    }
    function complain(what) {
        print "layers: " what
        bad++
    }
    $2 ~ /^MPI_/ { next } # libcairnmpi has them too, for others
    # The backs of mpi/back.h have the same functions, which count where they come first.
    $1 == "has" && !($2 ~ /^back_/ && $2 in home && height[home[$2]] < height[$3]) { home[$2] = $3 }
    $1 == "calls" { calls++ }
    $1 == "calls" && $2 in home && height[home[$2]] > height[$3] {
        sub(/:$/, "", $4)
        complain($4 " (" $3 ") calls " $2 " of " home[$2] ", which comes later in the list")
    }
    $1 == "includes" {
        to = module_of($2, lowest)
        from = module_of($3, highest)
        if (to != "" && from != "") {
            includes++
            if (height[to] > height[from]) {
                complain($3 " (" from ") includes " $2 " of " to ", which comes later in the list")
            }
        }
    }
    END {
        if (modules < 2 || calls == 0 || (source != "" && includes == 0)) {
            print "layers: nothing was looked at"
            bad++
        }
        print modules " modules, " calls " calls, " includes + 0 " includes, " bad + 0 " faults"
        exit bad > 0
    }'
