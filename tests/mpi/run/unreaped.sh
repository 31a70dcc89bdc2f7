#!/usr/bin/env bash
# A killed supervisor stays a zombie if nobody reaps it, as in a container without an init. The next
# run waits for what still holds its lock, and does not take DIR for busy.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
dir=$room/run
command=("$cairn" run --named-state --dir "$dir" -n 1
    -- sh -c "echo begun; [ -e '$room/open' ] || exec sleep $patience")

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

echo "- a launcher that never ends is killed"
rm "$room/open"
mkdir "$room/bin"
cat >"$room/bin/mpirun" <<END
#!/bin/sh
case "\$*" in *begun*) trap '' TERM HUP && echo begun && exec sleep $patience ;; esac
exec $(command -v mpirun) "\$@"
END
chmod +x "$room/bin/mpirun"
begin env PATH="$room/bin:$PATH" "${command[@]}"
until_true 20 grep -q begun "$out" || give_up "the launcher does not start"
launcher=$(pgrep -P "$pid" -x sleep)
must_kill "$pid"
finish 2>/dev/null
: >"$room/open"
run "${command[@]}"
expect_code 0 "the run after one whose launcher hangs"
! still_lives "$launcher" || { kill -KILL "$launcher" && fail "the launcher is left"; }
report
