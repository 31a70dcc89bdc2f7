#!/bin/sh
# The text of each mutant fits its core. The mutants themselves run only in the wide suite, so a change
# of a core would otherwise spoil them unnoticed.
# usage: mutants.sh SOURCE_DIR
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

grep -l '^file ' "$1"/tests/sim/*/mutants*.txt | while read -r list; do
    sh "$1/tests/sim/mutants.sh" --plant cc "$1" "$list" "$work" 0 >/dev/null
done
