#!/bin/bash
# When `cairn run --transparent` takes its job for a script. test_script_detect.c has the texts.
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
expect_script "$work/cairn-solver"
[ -s "$work/log.1" ] || fail "$what: there was no rank 1"

afresh "numbers of ranks that contradict a script"
run_transparent -n 2 -- mpirun -n 2 solver
expect_code 2 "$what"
expect_text "$err" 'leave -n to it' "$what"
run_transparent -n 2 --script -- solver
expect_code 2 "$what"
expect_text "$err" 'the script runs once' "$what"

afresh "a wrapper that mentions mpirun has ranks, and its run stays one of ranks"
write wrapper <<'SCRIPT'
#!/bin/sh
# mpirun -n 2 wrapper
echo "use mpirun; rank ${OMPI_COMM_WORLD_RANK:?}" >>ranks
exec gate 1
SCRIPT
run_transparent -- true
cores=$(grep '"transparent"' "$dir/run.json")
begin_transparent -- wrapper
reach 1 && stop_script
run_transparent --script -- wrapper
expect_code 2 "$what"
expect_text "$dir/run.json" "$cores" "$what"
expect_text "$err" 'was started with --transparent -n [0-9]+, without --script' "$what"
echo 'mpirun solver' >>"$room/bin/wrapper"
open_gates
run_transparent --force -- wrapper
expect_code 0 "$what"

afresh "a serial script runs once"
printf '#!/bin/sh\necho once >>count\n' | write serial
run_transparent -- serial
expect_code 0 "$what"
expect_count "$work/count" once 1

afresh "a script that names an MPI program is a wrapper"
run_transparent -- solver
expect_code 0 "$what"
expect_text "$dir/run.json" "$cores" "$what"
expect_no_text "$err" 'starting again' "$what"

afresh "a wrapper that its text does not give away"
printf '#!/bin/sh\ngate 1\nprogram=solver\n$program\n' | write veiled
open_gates
run_transparent -- veiled
expect_code 0 "$what"
expect_text "$err" 'starting again in every rank' "$what"
expect_text "$dir/run.json" "$cores" "$what"

afresh "the same after a snapshot, until --script settles it"
begin_transparent -- veiled
reach 1 && stop_script
open_gates
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 2 "$what"
expect_text "$err" 'MPI_Init without a launcher.* -n .*--script' "$what"
run_transparent --script -- veiled
expect_code 0 "$what"

afresh "after a launcher, a guessed script may use MPI without one"
printf '#!/bin/sh\nlogged() { "$@" >>log; }\nlogged mpirun -n 1 true\nlogged solver\n' | write indirect
run_transparent -- indirect
expect_code 0 "$what"
expect_script "$dir"

for request in 'kill -TERM "$pid"' 'touch "$dir/stop"'; do
    afresh "a stop while the mode changes: $request"
    begin_transparent -n 1 --interval off -- bash -c 'gate 1; launcher=$0; $launcher -n 1 gate 2' mpirun
    reach 1 && kill -STOP "$pid" && : >"$gates/1"
    await "the rollback" test -e "$dir/status/is-script"
    eval "$request"
    kill -CONT "$pid" && finish
    expect_code 85 "$what"
done

afresh "a launcher in what seems to be a wrapper"
echo 'mpirun -n 2 solver' | write hidden
write outer <<'SCRIPT'
#!/bin/bash
cat >>input # as if for $OMPI_COMM_WORLD_RANK
echo once >>count
. hidden
SCRIPT
input=$room/pipe && mkfifo "$input"
echo line >"$input" &
run_transparent -- outer
input=/dev/null
expect_code 0 "$what"
expect_script "$dir"
expect_text "$err" 'starting again with --script' "$what"
[ "$(cat "$work/input" "$work/count" | xargs)" = "line once" ] || fail "$what: the files were not rolled back"

afresh "the same after a snapshot, which is not given up"
begin_transparent -n 1 --interval off -- bash -c 'gate 1; . hidden'
reach 1 && take_snapshot
open_gates && finish
expect_code 2 "$what"
expect_count "$err" '--script' 1
report
