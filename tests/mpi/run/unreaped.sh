#!/usr/bin/env bash
# A killed supervisor stays a zombie if nobody reaps it, as in a container without an init. The next
# run waits for what still holds its lock, and does not take DIR for busy.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
dir=$room/run
command=("$cairn" run --dir "$dir" -n 1 -- sh -c "echo begun; [ -e '$room/open' ] || exec sleep $patience")

begin sh -c "\"\$@\" & exec sleep $patience" sh "${command[@]}"
until_true 20 grep -q begun "$out" || give_up "the job does not start"
must_kill "$(pgrep -P "$pid")"
{ # This holds the lock like a launcher that is slow to end.
    flock 9 && : >"$room/open"
    until_true 20 grep -q 'waiting for the processes of the killed run' "$err"
} 9<"$dir/lock" &
started+=("$!")
until_true 20 test -e "$room/open" || give_up "the launcher does not end"
run "${command[@]}"
expect_code 0 "the run after a killed one"
report
