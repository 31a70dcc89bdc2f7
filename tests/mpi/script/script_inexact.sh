#!/usr/bin/env bash
# After a failure, a run has the result of an undisturbed one, or else it ends with status 88 and
# names the file. The lines that differ here are the number of the attempt, which the test changes.
readme_form=yes
# shellcheck source=tests/mpi/script/neighbours.bash
. "$(dirname "$0")/neighbours.bash"

attempt() {
    truncate -s "$1" "$gates/attempt" # its contents would be an input, which must not change
}

# begin_case_with WHAT <<EOF: a case whose script has `draw`, which prints the attempt around a gate.
begin_case_with() {
    echo "- $1"
    begin_case "$1"
    attempt 1
    rm -f "$room/log"
    {
        # shellcheck disable=SC2016 # for the script
        echo 'draw() { n=$(stat -c %s "$gates/attempt"); echo "drawn $n"; gate "$1"; echo "was $n"; }; export -f draw'
        cat
    } | write_job
}

# Starts the script with a log that is opened for appending, as that of a batch job is.
begin_logged() {
    out=$room/log err=$room/err show=$room/err
    compose --interval off -- "$job"
    "${as_user[@]}" "${cairn_line[@]}" >>"$room/log" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# repeat_step NUMBER GATE FILE ATTEMPT: once FILE shows the gate, the step begins again.
repeat_step() {
    await_text "$3" "at $2"
    attempt "$4"
    kill_step "$1"
    pass "$2"
}

expect_exactly() {
    printf '%s\n' "${@:2}" | diff - "$1" >"$room/differences" || show=$room/differences fail "$what: $1"
}

expect_exact_end() {
    finish
    expect_code 0 "$what"
    expect_no_text "$err" warning "$what"
}

ask() {
    "${as_user[@]}" "$cairn" "$@" "$dir" >"$room/answer" 2>&1 </dev/null
}

begin_case_with "a log that only the job appends to gets the steps' exact output" <<'EOF'
echo header
mpirun -n 1 bash -c 'draw one'
gate between
mpirun -n 1 bash -c 'draw two'
echo footer
EOF
begin_logged
repeat_step 1 one "$room/log" 22
await_text "$room/log" 'at between'
stop_run "$dir" # a restored script has a PID namespace
pass between
begin_logged
repeat_step 2 two "$room/log" 333
expect_exact_end
expect_exactly "$room/log" header 'drawn 22' 'at one' 'was 22' 'at between' 'drawn 333' 'at two' 'was 333' footer

begin_case_with "so does a file to which steps append, if their lines get longer, or shorter beside a viewer" <<'EOF'
echo header >>own
mpirun -n 1 bash -c 'draw one' >>own
mpirun -n 1 bash -c 'draw two >&2' >>own 2>&1
gate end
echo footer >>own
EOF
begin_logged
repeat_step 1 one "$work/own" 333
exec {viewer}<"$work/own"
repeat_step 2 two "$work/own" 4
await_text "$room/log" 'at end'
exec {viewer}<&-
echo another >>"$work/own"
kill_script
pass end
expect_exact_end
expect_exactly "$work/own" header 'drawn 333' 'at one' 'was 333' 'drawn 4' 'at two' 'was 4' another footer

begin_case_with "but it does not get shorter while another program may append" <<'EOF'
mpirun -n 1 bash -c 'draw one' >>own
EOF
attempt 22
begin_logged
await_text "$work/own" 'at one'
"${as_user[@]}" sh -c 'exec 3>>own && : >held && exec sleep infinity' {leash}>&- &
other=$!
started+=("$other")
await "the other program" test -e "$work/held"
repeat_step 1 one "$work/own" 1
finish
expect_code 88 "$what"
kill "$other" && wait "$other"

begin_case_with "lines that another job has appended to the log stay" <<'EOF'
mpirun -n 1 bash -c 'draw one'
EOF
begin_logged
await_text "$room/log" 'at one'
echo another >>"$room/log"
repeat_step 1 one "$room/log" 2
finish
expect_code 88 "$what"
expect_count "$room/log" '^another$' 1
expect_text "$err" "NOT EXACT: standard output in $room/log has lines that came out differently" "$what"
expect_exactly "$(sed -n 's/.*the exact output is in //p' "$err")" 'drawn 2' 'at one' 'was 2'

begin_case_with "lines that a device has discarded are no difference" <<'EOF'
mpirun -n 1 bash -c 'draw one | tee own' >/dev/null
EOF
begin_logged
repeat_step 1 one "$work/own" 2
expect_exact_end

begin_case_with "a step's pipe makes the run inexact, across a stop" <<'EOF'
mpirun -n 1 bash -c 'draw one' | tee copy
echo "status ${PIPESTATUS[0]}"
gate end
EOF
begin_logged
repeat_step 1 one "$room/log" 2
await_text "$room/log" 'at end'
stop_run "$dir"
pass end
begin_logged && finish
expect_code 88 "$what"
expect_text "$room/log" '^status 0$' "$what"
exact=$(step_dir 1)/exact-stdout
expect_text "$err" "NOT EXACT: standard output of step 1 .*; the exact output is in $exact$" "$what"
expect_exactly "$exact" 'drawn 2' 'at one' 'was 2'
compgen -G "$dir/snapshots/*/snapshot.h5" >/dev/null || fail "$what: the snapshots are gone"
ask status
expect_text "$room/answer" "NOT EXACT +standard output of step 1 .*$exact$" "$what"
ask status --json
expect_text "$room/answer" "\"exact\": ?\"$exact\"" "$what"
expect_text "$room/answer" '"exit_status": ?88' "$what"
resume
expect_code 88 "$what: a resume of the finished run"

what="a new run in that directory is exact"
begin_logged
expect_exact_end
ask status --json
expect_text "$room/answer" '"inexact": ?\[\]' "$what"

begin_case_with "the pipe of a command" <<<'draw one'
compose --interval off -- "$job"
begin "${as_user[@]}" bash -o pipefail -c '"$@" | cat' - "${cairn_line[@]}"
repeat_step 0 one "$out" 2
finish
expect_code 88 "$what"
exact=$(sed -n 's/.*NOT EXACT: standard output .*the exact output is in //p' "$err")
expect_exactly "$exact" 'drawn 2' 'at one' 'was 2'

for is_saved in yes no; do
    begin_case_with "the script has written to its log by name, and a snapshot has followed: $is_saved" <<'EOF'
echo direct >>"$gates/../log"
gate one
EOF
    touch "$room/log" && give "$room/log"
    begin_logged
    await_text "$room/log" 'at one'
    [ "$is_saved" = no ] || ask snapshot || show=$room/answer fail "$what: no snapshot"
    repeat_step 0 one "$room/log" 1
    if [ "$is_saved" = yes ]; then
        expect_exact_end
        expect_exactly "$room/log" direct 'at one'
    else
        finish
        expect_code 88 "$what"
        expect_text "$err" "NOT EXACT: $room/log, the job's own log" "$what"
    fi
done

for again in 1 2; do
    begin_case_with "the script has read a file of attempt 1, which its step writes again in attempt $again" <<'EOF'
mpirun -n 1 bash -c 'mkdir meshes; echo same >meshes/a; stat -c %s "$gates/attempt" >meshes/b; gate one' &
until [ -s meshes/b ]; do sleep 0.05; done
cat meshes/a meshes/b >analysed
echo analysed
wait
EOF
    begin_logged
    await_text "$room/log" analysed
    repeat_step 1 one "$room/log" "$again"
    if [ "$again" = 1 ]; then
        expect_exact_end
    else
        finish
        expect_code 88 "$what"
        expect_text "$err" "NOT EXACT: another part of the job has read $work/meshes/b " "$what"
        expect_no_text "$err" meshes/a "$what"
    fi
done

expect_none_left "the end"
report
