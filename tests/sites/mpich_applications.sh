#!/usr/bin/env bash
# timeout: 3600
# long
# covers: src/mpi/front src/mpi/local src/transparent/remote
# Meep, PETSc, mpi4py with parallel h5py and a Fortran program, all built with MPICH, are killed in
# every way on two hosts.
KILLS=${KILLS:-8} exec bash "$(dirname "$0")/../cluster/mpich_hosts.sh" fortran h5py petsc meep
