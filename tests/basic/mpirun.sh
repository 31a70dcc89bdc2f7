#!/usr/bin/env bash
# `cairn mpirun -n 2 ./solver` survives a killed rank, a killed job and a stop.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

dir=$work/cairn-solver
compile_solver -O2
survives_everything 0 1 "${mpirun[@]}" -n 2 ./solver
report
