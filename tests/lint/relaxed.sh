#!/bin/sh
# Each relaxed access has its reason in a comment with the word "relaxed": above its function, in
# that function before it, or at the declaration of its variable in the same file or in a header.
# usage: relaxed.sh SOURCE_DIR
set -eu
cd "$1"
# shellcheck disable=SC2046 # the paths have no spaces
set -- $(grep -rliE --include='*.[ch]' 'relaxed' src jobs)
awk '
    function is_declared(name) { return (name, FILENAME) in declared || (name, "header") in declared }

    /^[{]/ { in_function = 1 }
    /(\/|^ *)\*.*[^_][Rr]elaxed/ { has_reason = 1 }
    { sub(/(\/|^ *)\*( .*|$)/, "") }
    has_reason && !in_function && /[^)];/ {
        for (i = split($0, words, /[^a-z_]+/); i > 0; i--) declared[words[i], FILENAME ~ /h$/ ? "header" : FILENAME] = 1
        has_reason = 0
    }
    checks && !has_reason && /memory_order_relaxed|__ATOMIC_RELAXED/ {
        name = $0
        sub(/.*atomic_[a-z_]*[(]/, "", name)
        sub(/[[,].*/, "", name)
        sub(/.*[^a-z_]/, "", name)
        if (name == "" || !is_declared(name)) {
            print FILENAME ":" FNR ": say why this access may be relaxed"
            status = 1
        }
    }
    /^[}]/ { in_function = has_reason = 0 }
    END { exit status }
' "$@" checks=1 "$@"
