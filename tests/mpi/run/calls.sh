#!/usr/bin/env bash
# Until something fails, `cairn COMMAND` is COMMAND. Each seed draws a way to call a command
# (calls/ways.py), and every difference from the plain call must be a row of the guide's table.
# usage: calls.sh [FIRST_SEED [COUNT]]
in_memory=yes plain_environment=yes
. "$(dirname "$0")/../transparent/common.sh"

[ -x /usr/bin/time ] || skip "there is no GNU time"
mkdir -m 777 "$room/calls" "$XDG_STATE_HOME" "$room/bin"
cp "$top"/tests/mpi/run/calls/*.py "$top/docs/guide/will-it-work.md" "$tools/witness" "$room/bin"
cd "$room/calls" || exit 1
"${ordinary[@]}" /usr/bin/python3 -B "$room/bin/compare.py" "$cairn" "$room/bin/witness" \
    "$room/bin/will-it-work.md" "$patience" "${1:-1}" "${2:-200}" || fail "a call differs"

what="a signal to the group ends the program's children too"
begin "${as_user[@]}" setsid "$cairn" --dir "$dir" sh -c 'trap : ALRM; sh -c "echo up; exec sleep 1000"; echo $?'
await_text "$out" up
kill -ALRM -- "-$pid"
finish
expect_code 0 "$what"
expect_text "$out" '^142$' "$what"

spin='while :; do :; done'
what="a script sees that its command has used up its processor time"
run "${as_user[@]}" "$cairn" sh -c "(ulimit -t 1; $spin); echo \$?"
expect_code 0 "$what"
expect_text "$out" '^137$' "$what"

what="a rank that has done so is not restarted"
run "${as_user[@]}" "$cairn" mpirun -n 1 prlimit --cpu=1 sh -c "$spin"
expect_code 137 "$what"
expect_text "$err" 'ulimit -t' "$what"

what="Valgrind finds no error in a correct program"
if command -v valgrind >/dev/null; then
    run "${as_user[@]}" "$cairn" --interval 0.1 --dir valgrind valgrind -q --error-exitcode=9 sh -c \
        'cp /etc/passwd copy && until grep -qs "cannot be saved" valgrind/log/mpirun.log; do sleep 0.1; done'
    expect_code 0 "$what"
    expect_no_text "$err" '^(==|--)[0-9]' "$what"
else
    left_out "there is no Valgrind"
fi

what="a program under QEMU handles a signal"
if command -v "qemu-$(uname -m)" >/dev/null; then
    run "${as_user[@]}" "$cairn" --dir qemu "qemu-$(uname -m)" /bin/sh -c 'trap "echo handled" USR1; kill -USR1 $$'
    expect_code 0 "$what"
    expect_text "$out" '^handled$' "$what"
else
    left_out "there is no user mode of QEMU"
fi
report
