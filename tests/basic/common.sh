# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# Read by the real runs of `./dev test`. They type what the README shows, as the user who runs the
# tests, in the directory $work on the disk, and with default settings.
plain_environment=yes as_caller=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../mpi/script/common.sh"

export PATH=${cairn%/*}:$PATH OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
unset XDG_STATE_HOME
# A test that is started in a batch job must not take that job for its own.
unset "${!SLURM_@}" "${!PBS_@}" "${!SGE_@}" "${!LSB_@}" JOB_ID PE_HOSTFILE
mpirun=(mpirun)
[[ $(mpirun --version 2>&1) != *'Open MPI'* ]] || mpirun+=(--oversubscribe)
results=$work/results.txt

# must COMMAND...: runs it in $work, and ends the test if it fails. Its output is in $said.
said=$room/said
must() {
    timeout --foreground -k 5 "$((limit * slowness))" "${as_user[@]}" "$@" >"$said" 2>"$said.err" </dev/null && return
    tail -n 20 "$said" "$said.err"
    give_up "$what: this has failed: $*"
}

# expect_said PATTERN: the last command of `must` has printed this.
expect_said() {
    show=$said expect_text "$said" "$1" "$what"
}

# start COMMAND...: as `begin`, but the output is appended to that of the earlier starts.
start() {
    check_environment
    out=$room/out err=$room/err show=$room/err
    "${as_user[@]}" "$@" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# --- The rest is for solver.c and train.py, which write the file $results. ---

# compile_solver OPTION...
compile_solver() {
    what="compiling" must mpicc "$top/tests/basic/solver.c" -o solver "$@"
}

count_results() {
    [ -e "$results" ] && wc -l <"$results" || echo 0
}

# Waits until the program is further than it is now, even if it has to roll back first.
await_progress() {
    await "progress ($what)" has_lines "$results" '^step' $(($(count_results) + 5))
}

# From now on, the program fails if it has to start over.
expect_saved() {
    : >"$room/saved"
}

# Takes a snapshot, and lets the program write something that a failure will have to undo.
save() {
    must cairn snapshot
    expect_saved
    await_progress
}

# Lets the program end. It must first pass every step that it has ever printed.
let_finish() {
    await_progress
    : >"$room/enough"
    finish
    expect_code 0 "$what"
    expect_none_left "$what"
}

# expect_results_of COMMAND...: the file is that of this command, run for as many steps.
expect_results_of() {
    rm "$room/saved"
    must "$@" expected.txt "$(count_results)"
    expect_steps_in "$results"
}

# expect_steps_in FILE: it has exactly the lines of the undisturbed run.
expect_steps_in() {
    diff "$work/expected.txt" "$1" >"$room/differences" ||
        show=$room/differences fail "$what: ${1##*/} is not that of an undisturbed run"
}

# survives_everything PART RANK COMMAND...: the same line continues after each kind of interruption.
# PART is the number of the step that has the ranks, or 0, and RANK the one that is killed.
survives_everything() {
    local line=(cairn "${@:3}" results.txt 0)
    what="a killed rank"
    start "${line[@]}"
    await_progress
    save
    kill_step "$1" "$2"
    await_progress

    what="a killed job"
    kill_job
    start "${line[@]}"
    await_progress

    what="a stop"
    stop_run
    must cairn verify
    must cairn status
    expect_said ': stopped '
    start "${line[@]}"
    let_finish
    expect_results_of "${@:3}"
    expect_steps_in "$out"
    expect_no_text "$err" warning "an ordinary run"
}

# type_line LINE: runs it on a terminal, whose shell then waits for type_again. The screen is in
# $out, and keys go to $keyboard.
type_line() {
    local session="trap : INT; $1; echo \"status \$?\"; read -r key; exec $1"
    mkfifo "$room/keyboard"
    exec {keyboard}<>"$room/keyboard"
    out=$room/out show=$room/out
    set -m # Otherwise a command in the background ignores SIGINT.
    "${as_user[@]}" SHELL=/bin/sh script --quiet --flush --return --command "$session" /dev/null \
        <&"$keyboard" >>"$out" 2>&1 &
    pid=$!
    set +m
    started+=("$pid")
}

# Presses Ctrl-C, and awaits the end of the line.
interrupt_line() {
    printf '\003' >&"$keyboard"
    await_text "$out" 'status [0-9]+'
    expect_text "$out" 'status 85' "Ctrl-C"
}

type_again() {
    echo >&"$keyboard"
}
