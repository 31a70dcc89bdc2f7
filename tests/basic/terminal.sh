#!/usr/bin/env bash
# On a terminal, Ctrl-C saves a snapshot, and the same line continues from it.
# That costs three messages in all, and a recovery one.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

command -v script >/dev/null || skip "there is no command 'script', which makes a terminal"
what="Ctrl-C" dir=$work/cairn-solver
typed="cairn ${mpirun[*]} -n 2 ./solver results.txt 0"
compile_solver -O2
type_line "$typed"
await_text "$out" '^step 5 '
interrupt_line
expect_text "$out" "stopped at snapshot [0-9]+[.] To resume: cairn resume .*cairn-solver" "$what"
expect_saved
type_again
await_progress
expect_count "$out" 'cairn: ' 3

what="a killed rank"
kill_program 1
await_text "$out" 'cairn: rank 1 was killed .*, from snapshot [0-9]+'
let_finish
expect_count "$out" 'cairn: ' 5
expect_text "$out" 'cairn: done in .* 1 restart' "$what"
expect_no_text "$out" 'cairn: .*(step|script|run:)' "$what"
expect_results_of "${mpirun[@]}" -n 2 ./solver
expect_text "$out" "$(tail -n 1 "$results")" "the screen"
report
