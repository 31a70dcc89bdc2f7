#!/usr/bin/env bash
# timeout: 120
# The installed cairn.hpp, with the flags of pkg-config.
. "$(dirname "$0")/common.sh"

echo "- every kind of state, through a relaunch and a recovery in place"
compile cairnmpi mpicxx -std=c++11 -DOMPI_SKIP_MPICXX -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror \
    "$here/kinds.cpp" -o kinds
[ "$code" -eq 0 ] || give_up "kinds.cpp does not compile"
undisturbed ./kinds
killed 'restarted from snapshot' -- ./kinds
killed 'recovered in place' --spares 1 -- ./kinds loop

echo "- a stop, and a later version of the program on more ranks"
CAIRN_END_TIME=$((EPOCHSECONDS + 1000000)) run "$cairn" run --quiet -n 2 --dir stopped -- ./kinds first
expect_code 85 "a stop"
expect_no_text "$out" . "a stop"
expect_deaths 0 "a stop"
run "$cairn" run --quiet -n 2 --dir wider --restarts 0 --from stopped/snapshots/000001 -- ./kinds wider
expect_text "$err" 'state field: .*\[6, 4\].*\[6, 5\]' "another shape"
[ "$code" -ne 0 ] || fail "another shape was accepted"
run "$cairn" run --quiet -n 3 --dir second --from stopped/snapshots/000001 -- ./kinds second
expect_code 0 "the second version"
[ "$(cat "$out")" = "tokens 21" ] || show=$out fail "the second version"

echo "- mistakes"
run "$cairn" run --quiet -n 1 --dir mistakes --restarts 0 -- ./kinds mistakes
[ "$code" -ne 0 ] || fail "an uncaught error was ignored"
[ "$(cat "$out")" = "from save" ] || show=$out fail "mistakes"
expect_text "$err" '^cairn: rank 0: protect: values is protected already$' "an uncaught error"
expect_no_text "$err" 'terminate called|signal' "an uncaught error"
report
