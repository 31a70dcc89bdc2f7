#!/bin/bash
# A job script with several steps, under kills of each kind of process. SEED repeats the choices.
# timeout: 300
# wide
# shellcheck source=tests/mpi/script/pipeline.bash
. "$(dirname "$0")/pipeline.bash"

# The step that runs in this directory.
number_of() {
    local request
    request=$(grep -l "$gates/$1" "$dir"/steps/*/request.json) && request=${request%/*} && echo $((10#${request##*/}))
}

afresh "a failure disturbs only its own part"
start --interval off
open_gates a && reach b 1 && reach c 1
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: cairn snapshot"
for number in 2 3; do
    in_step $number has_snapshot_above 0 || fail "$what: cairn snapshot has left out step $number"
done
script=$(program_of 0) sibling=$(in_step 3 program_of 0) own=$(in_step 2 program_of 0)
open_gates b 1 && reach b 2
in_step 2 kill_program 1 && await_step 2 2
is_dead "$own" || fail "$what: the step was not rolled back"
supervisor=$(supervisor_of 2)
kill -STOP "$(mpirun_of "$supervisor")" # it keeps the step's lock
must_kill "$supervisor" && await_step 2 3
! is_dead "$script" || fail "$what: the script was killed with a step"
must_kill "$script" && await "the script" has_step_events 0 computing 2
! is_dead "$sibling" || fail "$what: a step was killed with another part"
expect_result
[ "$(step_events 3 launch)" = 1 ] || fail "$what: step 3 was launched again"
[ ! -s "$err" ] || fail "$what: the log has lines of Cairn's"

afresh "spares"
start --spares 1 --interval 0.3
open_gates a 1 && reach a 2 && in_step 1 await_snapshot
in_step 1 kill_program 1 && await_text "$(step_dir 1)/log/mpirun.log" 'recovered in place'
expect_result
[ "$(step_events 1 launch)" = 1 ] || fail "$what: the step was relaunched"

# The victim may be gone by then, or not there yet. That is one of the moments to be met.
kill_some() {
    local step=$((RANDOM % 4)) victim
    while [ $step -gt 0 ] && ! supervisor_of "$(number_of "${letters[step]}")" >/dev/null; do
        step=$((step - 1))
    done
    step=$(number_of "${letters[step]}") || step=1
    case $1 in
    0) victim=$(in_step "$step" program_of $((RANDOM % 2))) ;;
    1) victim=$(program_of 0) ;;
    2) victim=$(supervisor_of "$step") ;;
    3) victim=$pid ;;
    esac
    [ -n "$victim" ] && kill -KILL "$victim"
} 2>/dev/null

RANDOM=${SEED:=$$}
letters=(a b c d)
afresh "random kills (SEED=$SEED)"
options=(--interval 0.2 --restarts 100 --unless-done 0)
start "${options[@]}"
turn=$RANDOM
for letter in "${letters[@]}"; do
    for phase in 1 2 3; do
        reach "$letter" "$phase" && open_gates "$letter" "$phase"
        nap "0.$(printf %03d $((RANDOM % 2 ? RANDOM % 50 : RANDOM % 500)))"
        if kill_some $((++turn % 4)) && [ $((turn % 4)) = 3 ]; then
            wait "$pid" 2>/dev/null
            expect_none_left "$what: the steps die with the supervisor"
            start "${options[@]}"
        fi
    done
done
expect_result
report
