#!/usr/bin/env bash
# --final-snapshot after a failure, in other modes, and where it cannot be taken.
# wide
# covers: src/rank/snapshot src/command/supervisor/restart
in_memory=yes
# shellcheck source=tests/mpi/snapshots/final.bash
. "$(dirname "$0")/final.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

CAIRN_KILL_WAITS=1 extends 'a spare' ' \(step 299\)' \
    '--final-from 0 --spares 1 --copies partner --interval memory=0.02,shared=off --kill 1@90% --clock vector' \
    heat --steps=299 --steps=400 --size=32
expect_text finished 'recovered in place' 'a spare'
extends 'an early end' ' \(step 999\)' '--final-from 990 --files host --incremental --interval 0' \
    "$walk" 1000 1010 progress early in-flight

is_not_taken 'different steps' 'different steps' -- "$walk" 10 uneven
is_not_taken 'a message from later' 'sent after' --no-undo-files -- "$walk" 1 backwards
is_not_taken 'the same with a journal' 'files not be cut' -- "$walk" 1 backwards

CAIRN_DIR=$room/plain CAIRN_FINAL_SNAPSHOT=1 run mpirun --oversubscribe -n 2 "$walk" 10
expect_code 0 'plain mpirun'
expect_text "$err" 'final snapshot 1 \(step 9\)' 'plain mpirun'

SLURM_JOB_END_TIME=1 run "$cairn" run -n 3 --dir late -- "$tools/layer_extend" 1000000
expect_code 85 'libcairnmpi, without time left'
expect_text "$err" 'stopped at snapshot 1' 'libcairnmpi, without time left'
report
