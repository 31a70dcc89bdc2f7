#!/usr/bin/env bash
# --final-snapshot: a finished run that is extended has the result of one longer run.
in_memory=yes
# shellcheck source=tests/mpi/snapshots/final.bash
. "$(dirname "$0")/final.bash"

extends 'with progress' ' \(step 999\)' '--interval off' "$walk" 1000 1100 in-flight history progress-0
[ "${saves:-9999}" -lt 1000 ] || fail "with progress: $saves of 3000 safe points have copied the state"
extends 'libcairnmpi' ' \(step 19\)' '--interval 0' "$tools/layer_extend" 20 30
extends 'event style' '' '' "$walk" 20 30 events

is_not_taken 'an early end' 'earlier than cairn_progress' -- "$walk" 1000 progress early

run "$cairn" run --transparent --final-snapshot -- true
expect_code 2 '--transparent'
expect_text "$err" '--final-snapshot does not work with snapshots of whole processes' '--transparent'
run "$cairn" run --final-from 3 -- heat
expect_code 2 '--final-from alone'

# The program asks whether to stop. Only rank 0 knows of a request at first.
CAIRN_END_TIME=$(($(date +%s) + 1800)) run "$cairn" run -n 3 --dir late -- "$walk" 1000000 deadline
expect_code 85 'little time left'
[ "$(grep -Ec '^stopping in step 5, requested 0, hours left 0.[45]$' "$out")" = 3 ] ||
    show=$out fail 'little time left: not all ranks stop in step 5'
run "$cairn" show late
expect_text "$out" 'step 6\b' 'little time left: the next safe point is the last'

begin "$cairn" run -n 3 --dir asked -- "$walk" 1000000 ask
until_true 20 grep -q asking "$out" || give_up 'the program does not ask'
kill -USR2 "$pid"
finish
expect_code 85 'a request'
[ "$(grep -c '^stopping in step 5, requested 1, hours left inf$' "$out")" = 3 ] ||
    show=$out fail 'a request: not all ranks learn of it'
report
