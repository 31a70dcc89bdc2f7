#!/bin/sh
# The pure cores call only each other, mem* and str*. Those of the data set's schedule, of traces,
# of replicated tables, of transactions, of the file journal and of suspicions also ask for memory.
# A false assertion calls cairn_broken, which never returns.
# usage: core_symbols.sh NM OBJECT ...
set -eu
nm=$1
shift
[ $# -gt 0 ] || { echo "core_symbols: no object files" >&2; exit 1; }
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT
"$nm" "$@" | awk '$2 ~ /^[TDR]$/ { print $3 }' | sort >"$room/own"
for core in cl_step mp_step cairn_accrual_heard cairn_division_step cairn_ledger_next match_post cairn_past_build; do
    grep -qx "$core" "$room/own" || { echo "core_symbols: $core is in none of the object files" >&2; exit 1; }
done
"$nm" -Au "$@" | awk '
    NR == FNR { own[$1]; next }
    $NF in own || $NF ~ /^((mem|str)[a-z]+|cairn_broken|_GLOBAL_OFFSET_TABLE_)$/ { next }
    $NF ~ /^(malloc|calloc|realloc|free|qsort)$/ &&
        /\/(schedule|viewers|replication|journal\/core|suspicion)\// { next }
    { print "core_symbols: " $1 " calls " $NF; found = 1 }
    END { exit found }' "$room/own" - >&2
echo "$# object files call only each other, mem* and str*"
