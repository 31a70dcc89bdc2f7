#!/usr/bin/env bash
# timeout: 240
# covers: src/command/supervisor/restart/own_restart.c src/command/cli/run/run.c
# With --own-restart the whole command begins again after each interruption, and finds its files as
# it has left them.
# shellcheck disable=SC2016 # for the jobs
readme_form=yes
# shellcheck source=tests/mpi/fallback/common.sh
. "$(dirname "$0")/common.sh"

# `$train WORD` holds the device, and adds a line with its number and that word to the file `starts`.
export train=$room/train
cat >"$train" <<'EOF'
#!/bin/bash
exec 9<"$device"
if [ "${OMPI_COMM_WORLD_RANK:-0}" = 0 ]; then
    line="$(($(cat starts 2>/dev/null | wc -l) + 1)) $1"
    echo "$line"
    echo "$line" >>starts
fi
until [ -L "$room/gate-end" ]; do sleep 0.1; done
EOF
chmod a+rx "$train"

begin_own() {
    what=$1
    echo "- $what"
    fresh
    rm -f "$room"/gate-*
    begin_transparent "${@:2}"
    await_text "$work/starts" '^1 '
}

stop_own() {
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null || fail "$what: the stop is refused"
    finish
    expect_code 85 "$what"
}

# resume_by COMMAND...: that runs the line, and its output is discarded.
resume_by() {
    "${as_user[@]}" "$@" "exec $cairn resume $dir" >/dev/null 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# end_own WORD...: the starts have had these arguments.
end_own() {
    let_pass end && finish
    expect_code 0 "$what"
    printf '%s\n' "$@" | nl -w1 -s' ' | diff - "$work/starts" || fail "$what: the starts differ"
    expect_no_text "$err" warning "$what"
    expect_none_left "$what"
}

for form in --script '-n 2'; do
    read -ra words <<<"$form"
    begin_own "a kill, a resume, and a line without the option: $form" --own-restart "${words[@]}" -- "$train" a
    await_text "$out" '^1 a'
    kill_program 0
    await_text "$out" '^2 a'
    expect_lines "$out" "$what" '1 a' '2 a'
    await_text "$work/starts" '^2 '
    stop_and_resume
    await_text "$work/starts" '^3 '
    stop_own
    begin_transparent "${words[@]}" -- "$train" a
    await_text "$work/starts" '^4 '
    end_own a a a a

    begin_own "a resume into a device or on a terminal continues the file: $form" \
        --own-restart "${words[@]}" -- "$train" a
    await_text "$out" '^1 a'
    stop_own
    give "$out"
    resume_by sh -c
    await_text "$work/starts" '^2 '
    stop_own
    resume_by script /dev/null -qec
    await_text "$work/starts" '^3 '
    end_own a a a
    expect_lines "$out" "$what" '1 a' '2 a' '3 a'

    begin_own "--resume-with implies it: $form" --resume-with "'b c'" "${words[@]}" -- "$train" a
    kill_program 0
    await_text "$work/starts" '^2 '
    stop_and_resume
    await_text "$work/starts" '^3 '
    end_own a 'b c' 'b c'
done

write_job <<<'echo script >>scripts; mpirun -n 1 true; mpirun -n 2 "$train" step; echo end >>scripts'
begin_own "a step that fails begins the script again" --own-restart --script -- "$job"
in_step 2 kill_program 1
await_text "$work/starts" '^2 '
stop_and_resume
await_text "$work/starts" '^3 '
end_own step step step
expect_lines "$work/scripts" "$what" script script script end

seq 3 >"$room/numbers" && chmod a+r "$room/numbers"
write_job <<<'cat >>read; exec "$train" a'
input=$room/numbers begin_own "each attempt gets the whole input" --own-restart --script -- "$job"
kill_program 0
await_text "$work/starts" '^2 '
stop_and_resume
await_text "$work/starts" '^3 '
end_own a a a
expect_lines "$work/read" "$what" 1 2 3 1 2 3 1 2 3

write_job <<<'cat <&7 >>read; exec "$train" a'
begin_own "a further input cannot be read again" --own-restart --script -- "$job" 7<"$room/numbers"
kill_program 0 && finish
expect_code 69 "$what"
expect_text "$err" 'could not read descriptor 7 again' "$what"

begin_own "--restarts counts the attempts" --own-restart --restarts 1 --script -- "$train" a
kill_program 0
await_text "$work/starts" '^2 '
kill_program 0 && finish
expect_code 69 "$what"

what="a crash is the program's own failure"
fresh
run_transparent --own-restart --script -- sh -c 'echo start >>starts; kill -SEGV $$'
expect_code 139 "$what"
expect_lines "$work/starts" "$what" start

what="options that need a snapshot"
fresh
run_transparent --own-restart --spares 1 -n 2 -- "$train"
expect_code 2 "$what"
expect_text "$err" 'spares needs a snapshot' "$what"
report
