# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the tests of job scripts, instead of ../transparent/common.sh, whose functions they use too.
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../transparent/common.sh"

export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
job=$room/job.sh

# write_job <<EOF: the script $job, for bash.
write_job() {
    { echo '#!/bin/bash' && cat; } >"$job" && chmod a+rx "$job"
}

# step_dir NUMBER
step_dir() {
    printf '%s/steps/%06d\n' "$dir" "$1"
}

# in_step NUMBER command...: a function that looks at $dir, such as kill_program, for that step.
in_step() {
    dir=$(step_dir "$1") "${@:2}"
}

# step_has_ended NUMBER
step_has_ended() {
    [ -e "$(step_dir "$1")/result" ]
}

# step_events NUMBER KIND: how many it has recorded. Step 0 is the script.
step_events() {
    local of=$dir
    [ "$1" = 0 ] || of=$(step_dir "$1")
    grep -c "\"event\":\"$2\"" "$of/log/events.jsonl" 2>/dev/null
}

# has_step_events NUMBER KIND COUNT: at least so many.
has_step_events() {
    [ "$(step_events "$1" "$2")" -ge "$3" ] 2>/dev/null
}

# await_step NUMBER [COUNT]: its ranks compute, for the COUNTth time.
await_step() {
    await "step $1" has_step_events "$1" computing "${2:-1}"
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
