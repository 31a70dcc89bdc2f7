# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with steps.bash and the tests
# For the tests that lead a job script through phases. The script calls `gate N`, which prints
# "phase N:" and waits until the test opens that gate.
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "${BASH_SOURCE[0]}")/../transparent/steps.bash"

mkdir "$room/bin" "$room/open"
cat >"$room/bin/gate" <<GATE
#!/bin/bash
echo "phase \$1:"
exec {never}<> <(:)
until [ -e "$gates/\$1" ]; do read -rt 0.02 -u "\$never"; done
exit 0
GATE
# An MPI program that does not wait.
: >"$room/open/1"
printf '#!/bin/sh\nexec "%s" "%s" 1 "$@"\n' "${steps[0]}" "$room/open" >"$room/bin/solver"
chmod +x "$room/bin/gate" "$room/bin/solver"
PATH=$room/bin:$PATH
export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe

# write NAME: standard input becomes the executable $room/bin/NAME.
write() {
    cat >"$room/bin/$1" && chmod +x "$room/bin/$1"
}

# begin_script COMMAND...: starts it, or resumes it.
begin_script() {
    begin_transparent --script --interval off -- "$@"
}

stop_script() {
    kill -TERM "$pid" && finish && collect_streams
    expect_code 85 "$what"
}

collect_streams() {
    collect_output
    grep -v '^cairn: ' "$err" >"$room/shown.err"
}

# run_plainly COMMAND...: its status, streams and files become the reference.
run_plainly() {
    afresh "$what"
    open_gates
    OMPI_MCA_pml=ob1 run "${as_user[@]}" "$@"
    reference_code=$code
    rm -rf "$room/reference" && cp -R "$work" "$room/reference"
    cp "$out" "$room/reference.out" && cp "$err" "$room/reference.err"
    afresh "$what" >/dev/null
    : >"$room/shown.err"
}

expect_reference() {
    open_gates && finish && collect_streams
    expect_code "$reference_code" "$what"
    diff "$room/reference.out" "$room/shown" || fail "$what: the output differs"
    diff "$room/reference.err" "$room/shown.err" || fail "$what: standard error differs"
    diff -r "$room/reference" "$work" || fail "$what: the files differ"
    expect_none_left "$what"
}

# kill_and_stop WHAT STATUS COMMAND...: runs it plainly, and then under Cairn with a kill in phase 2
# and a stop in phase 3. The resumed run is left running.
kill_and_stop() {
    what=$1
    run_plainly "${@:3}"
    [ "$reference_code" -eq "$2" ] || fail "$what: exit status $reference_code without Cairn"
    begin_script "${@:3}"
    reach 1 && take_snapshot
    reach 2 && kill_program 0 gate
    reach 3 && stop_script
    begin_script "${@:3}"
}

# survives WHAT STATUS COMMAND...: a script with four phases is killed, stopped and loses its
# power, and still does what it does without Cairn.
survives() {
    kill_and_stop "$@"
    reach 4 && take_snapshot && kill_job && collect_streams
    begin_script "${@:3}"
    expect_reference
}
