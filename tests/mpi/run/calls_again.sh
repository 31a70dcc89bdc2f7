#!/usr/bin/env bash
# timeout: 400
# The same line gives the whole result. Each seed draws a line, an interruption, and the line that
# follows (calls/again.py).
# usage: calls_again.sh [FIRST_SEED [COUNT]]
in_memory=yes plain_environment=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"

command -v make >/dev/null || skip "there is no make"
command -v ninja >/dev/null || skip "there is no ninja"
mkdir -m 777 "$room/calls" "$XDG_STATE_HOME"
cp "$top/tests/mpi/run/calls/again.py" "$room"
cd "$room/calls" || exit 1
PATH=${cairn%/*}:$PATH "${ordinary[@]}" /usr/bin/python3 -B "$room/again.py" "$patience" "${1:--8}" "${2:-32}" ||
    fail "a repeated line differs"
report
