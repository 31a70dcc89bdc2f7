# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests of job scripts, instead of ../transparent/common.sh, which it includes.
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../transparent/common.sh"

test_setting OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
job=$room/job.sh

# write_job <<EOF: the script $job, for bash.
write_job() {
    { echo '#!/bin/bash' && cat; } >"$job" && chmod a+rx "$job"
}

# step_dir NUMBER: step 0 is the script.
step_dir() {
    if [ "$1" = 0 ]; then echo "$dir"; else printf '%s/steps/%06d\n' "$dir" "$1"; fi
}

# in_step NUMBER command...: a function that looks at $dir, such as kill_program, for that step.
in_step() {
    dir=$(step_dir "$1") "${@:2}"
}

# step_has_ended NUMBER
step_has_ended() {
    [ -e "$(step_dir "$1")/result" ]
}

# step_events NUMBER KIND: how many it has recorded.
step_events() {
    grep -c "\"event\":\"$2\"" "$(step_dir "$1")/log/events.jsonl" 2>/dev/null
}

# has_step_events NUMBER KIND COUNT: at least so many.
has_step_events() {
    [ "$(step_events "$1" "$2")" -ge "$3" ] 2>/dev/null
}

# await_step NUMBER [LIFE]: its ranks compute, in that life (see count_lives).
await_step() {
    await "step $1" in_step "$1" has_computed "${2:-1}"
}

# The process id of a step's supervisor.
supervisor_of() {
    local id
    read -r _ id _ <"$(step_dir "$1")/lock" && ! is_dead "$id" && echo "$id"
}

# Directories without a request are left by rollbacks of the script.
count_steps() {
    find "$dir/steps" -name request.json | wc -l
}

# Ranks run `sh -c "$gated" NAME`, which prints a line before and after it waits for open_ranks.
export gated="echo \"\$0 begins\"; until [ -e '$room/open' ]; do sleep 0.2; done; echo \"\$0 ends\""
open_ranks() {
    : >"$room/open"
}

# start_anew WHAT: begins a case without files, in which the ranks wait again.
start_anew() {
    what=$1
    echo "- $what"
    fresh
    rm -f "$room/open"
}

# kill_step NUMBER [RANK]: kills the rank's program, and waits until the step computes again.
kill_step() {
    local life
    await "the program of step $1" in_step "$1" program_of "${2:-0}"
    life=$(in_step "$1" next_life)
    in_step "$1" kill_program "${2:-0}"
    await_step "$1" "$life"
}

kill_script() {
    kill_step 0
}

# Stops the run, also one that cannot be saved, moves its DIR and resumes it with the options in
# $resume_options. Its output is appended, as to the log of a job.
resume_options=()
stop_and_resume() {
    "${as_user[@]}" "$cairn" stop --force "$dir" >/dev/null
    finish
    expect_code 85 "a stop"
    mv "$dir" "$dir+" && dir+=+
    [ -z "${readme_form-}" ] || notes=$dir/log/mpirun.log
    "${as_user[@]}" "$cairn" resume "${resume_options[@]}" "$dir" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# The same for a job that has finished files while it could not be saved, and is to repeat them.
stop_and_repeat() {
    local resume_options=(--force)
    stop_and_resume
}

# The run has refused such a rollback, and has ended.
resume_by_force() {
    "${as_user[@]}" "$cairn" resume --force "$dir" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# expect_lines FILE WHAT LINE...: it has exactly these, in any order.
expect_lines() {
    diff <(printf '%s\n' "${@:3}" | sort) <(sort "$1") >"$room/differences" || show=$room/differences fail "$2"
}
