#!/bin/bash
# When `cairn run --transparent` runs its job once, and when in every rank.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "$0")/phases.bash"

expect_script() {
    grep -q '"script": true' "$1/run.json" || fail "$what: the run is no script"
}

afresh "a launcher as the job, with DIR named after its program"
run "${as_user[@]}" "$cairn" run --transparent -- mpirun -n 2 solver
expect_code 0 "$what"
expect_text "$work/cairn-solver/run.json" '"transparent": 2' "$what"
[ -s "$work/log.1" ] || fail "$what: there was no rank 1"

afresh "numbers of ranks that contradict a script"
run_transparent -n 3 -- mpirun -n 2 solver
expect_code 2 "$what"
expect_text "$err" 'leave -n to it' "$what"
run_transparent -n 2 --script -- solver
expect_code 2 "$what"
expect_text "$err" 'the script runs once' "$what"

afresh "a wrapper has ranks by -n, and its run stays one of ranks"
write wrapper <<'SCRIPT'
#!/bin/sh
echo "rank ${OMPI_COMM_WORLD_RANK:?}" >>ranks
exec gate 1
SCRIPT
begin_transparent -n 1 -- wrapper
reach 1 && stop_script
run_transparent --script -- wrapper
expect_code 2 "$what"
expect_text "$err" 'was started with --transparent -n 1, without --script' "$what"
open_gates
run_transparent -n 1 -- wrapper
expect_code 0 "$what"
expect_count "$work/ranks" 'rank 0' 1

afresh "without -n a script runs once, whatever it calls"
printf '#!/bin/sh\necho once >>count\nsolver\n: $((1<<3))\nmpirun -n 2 solver\n' | write serial
run_transparent -- serial
expect_code 0 "$what"
expect_script "$dir"
expect_count "$work/count" once 1

afresh "a launcher in a rank, after a snapshot, which is not given up"
begin_transparent -n 1 --interval off -- bash -c 'gate 1; mpirun -n 2 solver'
reach 1 && take_snapshot
open_gates && finish
expect_code 2 "$what"
expect_count "$err" 'was called by a rank' 1
expect_no_text "$err" 'rolled back' "$what"
report
