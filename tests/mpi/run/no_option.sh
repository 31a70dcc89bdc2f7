#!/usr/bin/env bash
# `cairn mpirun` with no option: an unchanged MPI program survives a kill, is stopped, and resumes
# by the same line. Its output and its files are those of mpirun alone.
plain_environment=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../transparent/steps.bash"
line=("${as_user[@]}" "$cairn" mpirun --oversubscribe -n 2 "${steps[@]}")
dir=$work/cairn-plain_steps

make_reference 2
afresh "a killed rank"
begin "${line[@]}"
reach 2
"${as_user[@]}" "$cairn" snapshot >/dev/null || give_up "$what: no snapshot"
reach 3
kill_program 1
await "the relaunch" has_computed 2
reach 4

what="a stop"
"${as_user[@]}" "$cairn" stop >/dev/null || fail "$what: it does not stop"
finish
expect_code 85 "$what"

what="the same line"
open_gates
run "${line[@]}"
expect_count "$dir/log/events.jsonl" '"event":"computing".*"snapshot":[1-9]' 2
expect_code 0 "$what"
diff "$room/reference.out" "$out" || fail "$what: the output differs"
diff -rq -x "${dir##*/}" "$room/reference" "$work" || fail "$what: the files differ"
expect_none_left "$what"
report
