#!/bin/bash
# A kill rolls back only its own part of a job script. script_random.sh has kills at other moments.
# wide
# covers: src/command/supervisor/steps src/transparent/task src/command/supervisor/restart
readme_form=yes
# shellcheck source=tests/mpi/script/pipeline.bash
. "$(dirname "$0")/pipeline.bash"

afresh "a failure disturbs only its own part"
start --interval off
open_gates a && await_phase b 1 && await_phase c 1
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: cairn snapshot"
for number in 2 3; do
    in_step $number has_snapshot_above 0 || fail "$what: cairn snapshot has left out step $number"
done
script=$(program_of 0) sibling=$(in_step 3 program_of 0) own=$(in_step 2 program_of 0)
open_gates b 1 && await_phase b 2
in_step 2 kill_program 1 && await_step 2 2
is_dead "$own" || fail "$what: the step was not rolled back"
supervisor=$(supervisor_of 2)
kill -STOP "$(mpirun_of "$supervisor")" # it keeps the step's lock
must_kill "$supervisor" && await_step 2 3
! is_dead "$script" || fail "$what: the script was killed with a step"
must_kill "$script" && await_step 0 2
! is_dead "$sibling" || fail "$what: a step was killed with another part"
expect_result
[ "$(step_events 3 launch)" = 1 ] || fail "$what: step 3 was launched again"
[ ! -s "$err" ] || fail "$what: the log has lines of Cairn's"

afresh "spares"
start --spares 1 --interval 0.3
open_gates a 1 && await_phase a 2 && in_step 1 await_snapshot
in_step 1 kill_program 1 && await_text "$(step_dir 1)/log/mpirun.log" 'recovered in place'
expect_result
[ "$(step_events 1 launch)" = 1 ] || fail "$what: the step was relaunched"
report
