#!/usr/bin/env bash
# `cairn rehearse` on the bundled jobs, on other ranks, and on programs that restart badly.
# wide
# covers: src/command/cli/rehearse
in_memory=yes
# shellcheck source=tests/mpi/snapshots/rehearse.bash
. "$(dirname "$0")/rehearse.bash"

rehearses 0 'heat on other ranks' --time 1h --restart-ranks 3 -- heat --size 32 --steps 10
expect_text "$out" 'on 3 ranks instead of 2; compared up to step 10$' 'heat on other ranks'
expect_text "$out" 'constant in these steps: alpha, modes$' 'heat on other ranks'
rehearses 0 bank --time 1h -- bank --transfers 2000
expect_text "$out" 'compared at the end$' bank
rehearses 0 libcairnmpi --at 3 --until 8 -- "$tools/layer_extend" 1000000
expect_text "$out" 'equal: field, step$' libcairnmpi

rehearses 1 'a faulty load, and slow steps' --time 0.01 --ignore clock -- \
    "$walk" 10000000 slow sparse clock history bad-load
expect_text "$out" 'rank 0: history is [0-9]+ bytes instead of [0-9]+ bytes$' 'a faulty load'
rehearses 1 'no step counter' -- "$walk" 10 no-step
expect_text "$out" 'the restart from step . begins at step 0' 'no step counter'
rehearses 1 'a crash' -- "$walk" 10 crash
expect_text "$out" 'the restarted run has failed' 'a crash'
rehearses 5 'too few steps' -- "$walk" 2
expect_text "$err" 'no result: too few steps' 'too few steps'

echo "exec $walk 2" >"$room/wrapper"
run "$cairn" rehearse -n 1 sh "$room/wrapper"
expect_text "$err" 'no result: too few steps' 'a wrapper with -n, and without --'

begin "$cairn" rehearse -n 2 --until 1000000 -- "$walk" 10000000 slow
until_true 20 compgen -G '.cairn.rehearsal/runs/first/snapshots/*/snapshot.h5' ||
    give_up 'the rehearsal does not begin'
kill -TERM "$pid"
finish
expect_code 143 'a signal'
expect_no_litter 'a signal'
report
