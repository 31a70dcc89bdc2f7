#!/usr/bin/env bash
# On a terminal, Ctrl-C saves a snapshot, and the line that Cairn then prints continues from it.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

command -v script >/dev/null || skip "there is no command 'script', which makes a terminal"
what="Ctrl-C" dir=$work/cairn-solver
mkfifo "$room/keyboard"
exec {keyboard}<>"$room/keyboard"

# type_line LINE: its screen is appended to $out.
type_line() {
    out=$room/out show=$room/out
    set -m # Otherwise a command in the background ignores SIGINT.
    "${as_user[@]}" SHELL=/bin/sh script --quiet --flush --return --command "exec $1" /dev/null \
        <&"$keyboard" >>"$out" 2>&1 &
    pid=$!
    set +m
    started+=("$pid")
}

typed="cairn ${mpirun[*]} -n 2 ./solver results.txt 0"
compile_solver -O2
type_line "$typed"
await_text "$out" '^step 5 '
printf '\003' >&"$keyboard"
finish
expect_code 85 "$what"
expect_text "$out" "stopped at snapshot [0-9]+[.] To resume: $typed" "$what"
expect_saved
type_line "$typed"
let_finish
expect_results_of "${mpirun[@]}" -n 2 ./solver
expect_text "$out" "$(tail -n 1 "$results")" "the screen"
report
