#!/usr/bin/env bash
# `cairn mpirun -n 64 ./solver` is stopped, and the same line continues it.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

what="64 ranks" dir=$work/cairn-solver
line=("${mpirun[@]}" -n 64 ./solver)
compile_solver -O2
start cairn "${line[@]}" results.txt 0
await_progress
stop_run
expect_saved
start cairn "${line[@]}" results.txt 0
let_finish
expect_results_of "${line[@]}"
expect_steps_in "$out"
report
