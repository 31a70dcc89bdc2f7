#!/usr/bin/env bash
# libcairn and libcairnmpi hold only what a rank runs, and need only the libraries of that. libcairn
# calls MPI as MPI_*, which a profiler can wrap; below the front of libcairnmpi all calls are PMPI_*.
. "$(dirname "$0")/../common.sh"
cd "$room" || exit
libcairn=$(find "$build/src" -maxdepth 1 -name libcairn.a -o -name libcairn.so)
libcairnmpi=$build/src/libcairnmpi.so

# symbols NM_OPTION FILE...
symbols() {
    nm -P "$@" | awk 'NF > 1 && $2 ~ /^[A-Za-z]$/ { sub(/@.*/, "", $1); print $1 }' | sort -u
}

echo "- no module that only the command and the jobs use"
symbols --defined-only "$libcairn" "$libcairnmpi" | grep '^cairn_' >held
grep -qx cairn_init held || fail "the libraries were not read"
for module in 'extras_(scan|viewers)_.*' 'extras_tables_(exclusion|history|client|cli)' 'command_.*' \
    foundation_usage foundation_os_cpu; do
    mapfile -t objects < <(awk -v module="^$module\$" '$1 ~ module { for (i = 2; i <= NF; i++) print $i }' \
        "$build/modules.txt")
    symbols -g --defined-only "${objects[@]}" | sed '/^cairn_/!s/^/cairn__/' >names
    [ -s names ] || fail "$module: no symbols were found"
    grep -Fxf names held >found
    [ ! -s found ] || show=found fail "the libraries hold $module"
done

echo "- none of the libraries of those modules"
others='io_uring_|(in|de)flate|gz[a-z]+$|hwloc_|curl_|MHD_|OTF2_|dw(fl|arf)_'
symbols --undefined-only "$libcairn" "$libcairnmpi" | grep -E "^(cairn_private_)?($others)" >found
[ ! -s found ] || show=found fail "the libraries call these"
strings "$libcairnmpi" | grep -E 'lib(uring|z|hwloc|curl[a-z-]*|microhttpd)\.so' >found
[ ! -s found ] || show=found fail "libcairnmpi loads these"

echo "- how they call MPI"
symbols --undefined-only "$libcairn" | grep -E '^P?MPI_' >calls
grep -qx MPI_Init_thread calls || fail "libcairn does not call MPI_Init_thread"
expect_no_text calls '^PMPI_' "libcairn bypasses profilers"
symbols --undefined-only "$build/src/cairnmpi_below.o" | grep -E '^P?MPI_' >calls
grep -qx PMPI_Init_thread calls || fail "the back does not call PMPI_Init_thread"
expect_no_text calls '^MPI_' "the back calls the front"
report
