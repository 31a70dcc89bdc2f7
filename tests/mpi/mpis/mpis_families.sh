#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src/transparent/chooser src/transparent/standin src/command/supervisor/translation
# One Cairn binds the programs of each MPI that conda-forge has, and refuses a draft of the
# standard ABI.
in_memory=yes
# shellcheck source=tests/mpi/mpis/ways.bash
. "$(dirname "$0")/ways.bash"

for mpi in mpich3 mpich43 mpich5 mvapich impi ompi5; do
    expect_ways "$mpi"
    expect_restores "$mpi"
done

conda_mpi impi
fresh
run_transparent -n 2 -- "$room/host" MPI_ "$mpi_prefix/lib/libmpi_abi.so.1" lookup
expect_code 2 "Intel's libmpi_abi"
expect_text "$err" 'libmpi_abi.so.1, which is an MPI with a draft of the standard ABI' "Intel's libmpi_abi"
report
