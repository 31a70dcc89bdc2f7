# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with seed.sh
# Chooses the options of a run, and what happens at each gate of its script.

options=()  # of `cairn run`
plan=()     # the actions, each the name of a function of disturb.bash with its arguments
output_name= # the file for standard output
errors=     # standard error is `separate` from it, or `merged`

# All choices are made whatever $WITHOUT is, so that it changes nothing else.
add_action() {
    local word
    for word in ${WITHOUT-}; do
        [[ " $* " != *" $word "* ]] || return
    done
    plan+=("$*")
}

plan_resume() {
    local tool old_place way
    choose tool mv mv cp tar rsync
    choose old_place kept removed reused
    [ "$tool $old_place" != 'mv kept' ] || old_place=reused
    choose way overwriting overwriting appending appending terminal pipe
    if one_in 2; then
        add_action move "$tool" "$old_place"
        # A file outside the directory belongs to the old place, unless the command names it.
        [[ $output_name != ../* || $way == overwriting ]] || way=appending
    fi
    # After an edit, the repeated command would mean the new case.
    if [[ $hazard == @(edit|large) ]]; then
        plan+=('resume pipe')
    else
        add_action resume "$way" || plan+=('resume appending')
    fi
}

# plan_disturbance GATE
plan_disturbance() {
    local kind role roles=(shell companion mpirun keeper any)
    [[ ${gate_runs[$1]} != *pipeline* ]] || roles+=(command command command command command command)
    [[ ${gate_runs[$1]} != *step* ]] || roles+=(rank rank rank rank rank step step command)
    choose kind kill kill kill kill kill snapshot stop interrupt supervisor everything
    choose role "${roles[@]}"
    draw 1000
    case $kind in
    kill) add_action kill_one "$role" "$drawn" ;;
    snapshot) add_action snapshot ;;
    stop | interrupt) plan_end "$kind" ;;
    *) plan_end kill_run "$kind" ;;
    esac
}

# plan_end ACTION...: it ends `cairn run`.
plan_end() {
    local before=${#plan[@]}
    if add_action "$@"; then
        plan_resume
    else
        plan_resume
        plan=("${plan[@]:0:before}")
    fi
}

# Most disturbances meet the script at its gate. The others come a moment after that has opened, and
# meet whatever follows: the start or end of a step, a snapshot, a change of a file.
plan_gate() {
    plan+=("await_gate $1")
    ! one_in 3 || add_action snapshot
    if one_in 4; then
        draw 100
        plan+=("release $1" "linger $drawn")
        plan_disturbance "$1"
    else
        plan_disturbance "$1"
        plan+=("release $1")
    fi
}

# Sets $options, $plan, and the names of the files for standard output and error.
generate_plan() {
    local mode interval at
    choose mode --script --transparent
    choose interval off off 30 0.3
    options=("$mode" --interval "$interval")
    ! one_in 6 || options+=(--incremental)
    choose output_name job.out job.out ../outside.out
    [[ $hazard != @(edit|large|obstacle) ]] || output_name=job.out # `cairn resume` may follow a move
    choose errors separate separate merged
    for at in "${gate_order[@]}"; do
        plan_hazard "$at" || plan_gate "$at"
    done
    plan+=('release end')
}
