#!/usr/bin/env bash
# A program that was written for the headers of commit 8245fe9 compiles, and does what it did: one
# of its processes is killed, and it goes on in place.
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"

dir=$room/dir
begin "$cairn" run -n 3 --spares 1 --interval 0.1 --clock vector --dir "$dir" -- "$tools/program_released"
until_true 30 has_committed "$dir" || give_up "no snapshot"
victim=$(rank_pid "$dir" 1)
kill -KILL "$victim" || give_up "process 1 was not there to be killed"
finish
expect_code 0 "the program"
expect_text "$err" 'rank 1 recovered in place' "the program"
[ "$(grep -c '^process [0-2] of 3: as it was$' "$out")" -eq 3 ] || fail "not all three processes came to their end"
report
