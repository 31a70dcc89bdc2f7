#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src/mpi/front src/mpi/local src/mpi/handles src/mpi/attribute src/transparent/chooser
# The front of the standard ABI, with the libmpi_abi of MPICH 5. Cairn's header agrees with the real
# one, the front has the functions of the library, and the tests of MPICH's front pass with it.
in_memory=yes
# shellcheck source=tests/mpi/mpis/ways.bash
. "$(dirname "$0")/ways.bash"

needs_front standard
conda_mpi standard
own=(-I "$top/src/mpi/handles/standard" -I "$top/src")

echo "- the constants and the sizes of types"
{
    printf '%s\n' '#include <mpi.h>
        #include <stdio.h>
        #define VALUE(name) printf(#name " %jd\n", (intmax_t)(intptr_t)name);
        int main(void) {'
    echo '#include <mpi.h>' | gcc -E -P -dD "${own[@]}" - | grep -Eo '\bMPI_[A-Z0-9_]+\b' | sort -u |
        grep -Evx 'MPI_(SOURCE|TAG|ERROR)' | sed 's/.*/VALUE(&)/'
    printf 'VALUE(sizeof(MPI_%s))\n' Status Aint Count Offset Comm Datatype Errhandler File Group Info Message Op \
        Request Session Win
    printf 'VALUE(&((MPI_Status *)0)->MPI_%s)\n' SOURCE TAG ERROR
    echo '}'
} >values.c
gcc "${own[@]}" values.c -o own_values || give_up "values.c cannot be built with Cairn's header"
mpi_compile standard real_values values.c
[ "$(./real_values | wc -l)" -gt 300 ] || fail "the constants were not found"
diff <(./real_values) <(./own_values) >difference || show=difference fail "Cairn's header has other values"

echo "- the prototypes"
{
    echo '#include <mpi.h>'
    grep -Eh '^(typedef \w+ MPI_\w+_function|int P?MPI_\w+)\(' "$top"/src/mpi/handles/standard/*.h | grep -v MPI_Fint
} >prototypes.c
[ "$(wc -l <prototypes.c)" -gt 100 ] || fail "the prototypes were not found"
gcc -fsyntax-only -DMPI_ABI -I "$mpi_prefix/include" prototypes.c 2>"$err" || fail "Cairn's header has other prototypes"

echo "- the functions"
functions_of() {
    nm -D --defined-only "$1" | awk '$3 ~ /^MPI_/ { print $3 }' | LC_ALL=C sort
}
LC_ALL=C comm -23 <(functions_of "$mpi_prefix/lib/libmpi_abi.so") <(functions_of "$front") >lacking
printf 'MPI_%s\n' Abi_get_version Get_library_version Get_version Register_datarep{,_c} | diff - lacking >difference ||
    show=difference fail "the front lacks other functions than these"

echo "- what only this interface has"
mpi_compile standard special "$top/tests/mpi/mpis/standard_abi.c"
mpi_launcher standard
run "${mpiexec[@]}" -n 2 "$room/special"
expect_code 0 "MPICH alone"
cp "$out" expected
fresh
run_transparent -n 2 --interval off -- "$room/special"
expect_code 0 "--transparent"
show=$out expect_text "$out" '^version 1[.]0$' "--transparent"
diff expected "$out" >difference || show=difference fail "--transparent gives other results"

expect_ways standard
expect_restores standard

for test in calls large_counts objects; do
    echo "- mpis_$test.sh"
    FORM=run bash "$top/tests/mpi/mpis/mpis_$test.sh" standard || fail "mpis_$test.sh"
done
report
