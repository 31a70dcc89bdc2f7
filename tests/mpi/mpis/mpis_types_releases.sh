#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src/mpi/local src/mpi/handles src/mpi/attribute tests/mpi/mpis/types
# The comparison of mpis_types.sh, with the other members of MPICH's family.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

[ -x "$tools/local_types" ] || skip "this build has no front for MPICH"
for mpi in mpich3 mpich43 mpich5 mvapich impi; do
    conda_mpi "$mpi"
    run env -u FI_PROVIDER UCX_TLS=self I_MPI_FABRICS=shm \
        "$tools/local_types" "$mpi_prefix/lib/libmpi.so" 5000 "${SEED:-2}"
    expect_code 0 "the comparison with $mpi"
done
report
