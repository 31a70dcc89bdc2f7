#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/command/supervisor/steps src/transparent/standin src/transparent/journal/adopt.c
# covers: src/transparent/journal/sources.c src/foundation/rundir/steps/provisional.c
# Steps that begin while the script cannot be saved are undone with it, and run again.
readme_form=yes
# shellcheck source=tests/mpi/fallback/common.sh
. "$(dirname "$0")/common.sh"

# As `nvidia-smi -l &` does, it leaves a process that holds the device until it is killed.
export monitor=$room/monitor
cat >"$monitor" <<'EOF'
(exec 9<"$device" && echo watching >>monitor.log && exec sleep 1000) &
until [ -s monitor.log ]; do sleep 0.1; done
EOF
chmod a+r "$monitor"

for way in stop kill power; do
    begin_case "steps beside a monitor: $way" zero first second third <<'EOF'
set -e
mpirun -n 1 sh -c '"$stamp" step; "$change" zero'
"$stamp" before
. "$monitor"
mpirun -n 1 "$change" first
mv first.d/input first.d/moved
echo script >>"$TMPDIR/notes"
"$change" second
mpirun -n 2 sh -c '[ "$OMPI_COMM_WORLD_RANK" = 0 ] || { echo step >>"$TMPDIR/notes"; "$gpu" third; }'
mv "$TMPDIR/notes" .
kill $!
EOF
    let_pass zero && let_pass first && let_pass second
    await_command third
    interrupt "$way"
    await_again third
    let_pass third
    end_case zero first second third
    expect_lines "$work/notes" "$what: a temporary file" script step
    expect_lines "$work/monitor.log" "$what: the monitor's file" watching
    [ -z "$(find "$dir/steps" -name transparent -o -name provisional)" ] || fail "$what: a step has left its journal"
done

begin_case "a later snapshot confirms the steps" first second <<'EOF'
. "$monitor"
mpirun -n 1 sh -c '"$stamp" step; "$change" first'
kill $!
wait
mpirun -n 1 "$change" second
EOF
let_pass first
await_command second
await "the first step's journal to go" test ! -e "$(step_dir 1)/transparent"
stop_and_resume
let_pass second
end_case first second
[ "$(count_steps)" -eq 2 ] || fail "$what: a step has run twice"

# The first step could have used the files of the second, so that one is not undone by itself.
begin_case "a step that a snapshot has confirmed runs beside a new one" first second <<'EOF'
. "$monitor"
first_monitor=$!
mpirun -n 1 "$change" first &
until [ -s first.d/waits ]; do sleep 0.1; done
kill "$first_monitor"
wait "$first_monitor"
mv monitor.log first.log
. "$monitor"
mpirun -n 1 sh -c 'echo second >second.waits; sleep 1000'
EOF
await "the second step" test -s "$work/second.waits"
await_text "$err" 'the job script cannot be saved, but its mpirun runs'
stop_and_resume 2>/dev/null
finish
expect_code 66 "$what"

begin_case "a step that cannot be undone is named" first <<'EOF'
. "$monitor"
mpirun -n 1 "$change" first
EOF
await_command first
touch "$room/interrupted"
kill_step 1
await_again first
stop_and_resume 2>/dev/null
finish
expect_code 66 "$what"
expect_text "$err" 'step 1, begun .* cannot be undone: it has been restarted .* No file was touched. Add --force' \
    "$what"
[ -s "$work/first.d/waits" ] || fail "$what: the files were touched"
report
