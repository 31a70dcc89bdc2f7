#!/usr/bin/env bash
# timeout: 300
# The objects and files of the local half give what MPICH's give. MPI-IO programs that are built
# with MPICH survive a kill.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=../transparent/kills.bash
. "$(dirname "$0")/../transparent/kills.bash"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

mpi=${1:-mpich} # mpis_standard.sh gives another
needs_front "$mpi"
mpi_compile "$mpi" "$room/objects" "$top/tests/mpi/mpis/local_objects.c"
mpi_compile "$mpi" "$room/files" "$top/tests/mpi/transparent/plain_files.c"
mpi_compile "$mpi" "$room/two_phase" "$top/tests/mpi/transparent/plain_two_phase.c"
mpi_launcher "$mpi"
typed_launcher=("${mpiexec[@]}")

# In MPICH 5 a call succeeds once the program's handler has returned. Cairn returns the error.
# MPICH 5 also initialises MPI_T for itself.
mask_objects() {
    [ "$mpi" = mpich ] || sed -i '/^MPI_Type_size(MPI_DATATYPE_NULL, /d; s/^tools: [0-9]*/tools:/' stdout
}

program objects 1 "$room/objects"
fresh_directories
start "${mpiexec[@]}" -n "$ranks" "${command[@]}"
collect mpiexec
expect_text "$out" '^few read calls: 1$' "on MPICH alone"
undisturbed
same_results mpiexec undisturbed

program views 3 "$room/two_phase" views
undisturbed
expect_text "$err" '^cairn: warning: striped: striping_factor and the other striping hints are ignored' views
[ "$(grep -c 'striping hints' "$err")" -eq 1 ] || fail "views: the warning is not there once"

program files 3 "$room/files" 12
undisturbed
survives "${KILLS:-1}"
report_kills
