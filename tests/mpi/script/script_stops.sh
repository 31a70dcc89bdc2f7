#!/bin/bash
# Stopping and resuming a job script, its floor, and steps that Cairn cannot continue.
# timeout: 200
# wide
# covers: src/command/supervisor/steps src/transparent/task src/command/supervisor/restart
# covers: src/foundation/rundir/steps
readme_form=yes
# shellcheck source=tests/mpi/script/pipeline.bash
. "$(dirname "$0")/pipeline.bash"

said=$room/said

# command_of_cairn ARG...: sets $code. Its output is in $said.
command_of_cairn() {
    timeout "$patience" "${as_user[@]}" "$cairn" "$@" >"$said" 2>&1 </dev/null
    code=$? show=$said
}

afresh "stops"
start --interval off --keep 9
await_phase a 1
command_of_cairn stop --strict "$dir" && expect_code 0 "$what: cairn stop" && finish
expect_code 85 "$what: cairn stop"
in_step 1 has_snapshot_above 0 || fail "$what: step 1 has no last snapshot"
start --interval off --keep 9
open_gates a && await_phase b 1 && await_phase c 1
kill -USR1 "$pid" && in_step 2 await "SIGUSR1" has_snapshot_above 0 && in_step 3 await "SIGUSR1" has_snapshot_above 0
# Slurm's SIGTERM reaches the steps' supervisors after the script's has told them to stop.
children=("$(supervisor_of 2)" "$(supervisor_of 3)")
kill -TERM "$pid" && await "the stop" has_step_events 3 stop 1 && kill -TERM "${children[@]}" 2>/dev/null
finish
expect_code 85 "$what: SIGTERM"
! grep -qv 'resuming the unfinished run' "$err" || fail "$what: the log has other lines of Cairn's"
expect_none_left "$what"
[ -z "$(find "$(step_dir 2)"/transparent/*/mapped -type f -name '[0-9a-f]*' -links 1)" ] ||
    fail "$what: steps do not share their copies of libraries"

what="the floor"
command_of_cairn verify "$dir" && expect_code 0 "$what: cairn verify"
expect_text "$said" '^step 3:' "$what: cairn verify"
command_of_cairn resume "$(step_dir 2)" && expect_code 2 "$what: resuming a step alone"
command_of_cairn resume "$dir" --from 1 && expect_code 66 "$what: --from"
expect_text "$said" 'do not go back together' "$what: --from"
before=$(cd "$work" && cksum sums ./*.out ./*/*)
cp -a "$dir" "$room/saved"
for number in $(seq "$(stat -c %s "$dir/floor")" "$(newest_snapshot)"); do
    truncate -s 1000 "$dir/snapshots/$(printf %06d "$number")"/process-*.h5
done
command_of_cairn resume "$dir" && expect_code 66 "$what: damage"
expect_text "$said" 'the script cannot go back to snapshot' "$what: damage"
[ "$before" = "$(cd "$work" && cksum sums ./*.out ./*/*)" ] || fail "$what: files were changed"
rm -rf "$dir/snapshots" "$dir/consensus" && cp -a "$room/saved"/{snapshots,consensus} "$dir/"

what="a step that cannot be resumed"
mv "$(step_dir 3)/transparent" "$room/hidden"
command_of_cairn resume "$dir" && expect_code 66 "$what"
expect_text "$said" 'step 3 cannot continue' "$what"
[ ! -e "$work/c/status" ] || fail "$what: the script has seen a status"
rm -rf "$(step_dir 3)/transparent" && mv "$room/hidden" "$(step_dir 3)/transparent"
command_of_cairn prune --keep 1 "$dir" && expect_text "$said" 'of step 2' "cairn prune"

what="a stop that loses work"
start --interval off
open_gates b 1 && await_phase b 2
step=$(supervisor_of 2) && kill -STOP "$step"
stops=$(step_events 0 stop)
"${as_user[@]}" "$cairn" stop --strict "$dir" >"$said" 2>&1 &
stopper=$!
await "the stop" has_step_events 0 stop $((stops + 1)) && must_kill "$step" && finish
expect_code 85 "$what"
expect_text "$err" 'warning: step 2' "$what"
wait $stopper
code=$?
expect_code 73 "$what: cairn stop --strict"
start
expect_result

if small_disk 200m; then
    afresh "a full disk"
    give "$room/small" && dir=$room/small/run
    write_job <<EOF
mpirun -n 1 sh -c 'echo waiting; until [ -e $gates/full ]; do sleep 0.05; done; seq 2000000' | cksum
echo "status \${PIPESTATUS[0]}"
EOF
    start --interval off
    await_step 1 && command_of_cairn snapshot "$dir"
    cat /dev/zero >"$room/small/filler" 2>/dev/null
    touch "$gates/full" && await "the stop" has_step_events 0 stop 1
    rm "$room/small/filler" && finish # the script's last snapshot waits for space
    [ "$code" = 74 ] || expect_code 73 "$what" # the rank or its supervisor may be first to fail
    expect_text "$err" 'step 1: .*No space left' "$what"
    [ ! -s "$out" ] || fail "$what: the script has seen the step's end"
    start && finish
    expect_code 0 "$what: resumed"
    ! grep -e --start-over "$err" || fail "$what: it is taken for a failure of the script"
    [ "$(cat "$out")" = "$({ echo waiting && seq 2000000; } | cksum)"$'\nstatus 0' ] || fail "$what: $(cat "$out")"
fi
report
