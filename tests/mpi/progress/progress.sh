#!/usr/bin/env bash
# Every wait serves all that is pending: a short selection of the generator's programs, which has its
# fixed cases. They run over both backs, with and without shared memory, with threads, and through
# kills. progress_wide.sh runs many more.
# shellcheck source=tests/mpi/progress/common.sh
. "$(dirname "$0")/common.sh"

ask_open_mpi 400
agrees lanes 0 400
agrees fabric 0 100
agrees companions 0 100
agrees library 0 200
agrees library_over_mpi 0 100
agrees lanes 300 100 --threads
agrees library 300 100 --threads
outlives lanes 300 2 1
outlives library 300 1 0
report
