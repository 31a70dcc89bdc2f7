#!/bin/bash
# wide
# covers: src/transparent/image/descriptors/inotify src/transparent/image/agent/tail.c
# A script's tail and inotifywait are saved, and show each line and each new file once.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

command -v inotifywait >/dev/null || skip "there is no inotifywait here (./dev test wide installs it)"

# The step prints a line before each gate, and then creates a file.
write_job <<'EOF'
mkdir made && touch sim.out
tail -f sim.out & follower=$!
tail -F sim.out >by-name & by_name=$!
inotifywait --monitor --event create --format %f made >created 2>watching & watcher=$!
until grep -q established watching; do sleep 0.05; done
mpirun -n 1 bash -c 'exec >>sim.out; for n in 1 2 3; do
    echo "line $n"; until [ -L "$0.$n" ]; do read -rt 0.02 <> <(:); done; done; touch made/last; echo end' "$1"
until grep -q end by-name && grep -q last created && [ -L "$1.4" ]; do sleep 0.05; done
kill $follower $by_name $watcher
EOF
gate=$room/gate
what="a step that rolls back"
begin_transparent --interval off -- "$job" "$gate"
await_text "$out" 'line 1'
take_snapshot
ln -s open "$gate.1"
await_text "$out" 'line 2'
in_step 1 kill_program 0
await "the relaunch" has_step_events 1 failure 1
ln -s open "$gate.2"
await_text "$out" 'line 3'
expect_lines "$out" "$what" 'line 1' 'line 2' 'line 3'

what="changes after the script's snapshot"
take_snapshot
ln -s open "$gate.3"
await "the step's end" step_has_ended 1
await_text "$out" end
kill_job
ln -s open "$gate.4"
run_transparent --interval off -- "$job" "$gate"
expect_code 0 "$what"
expect_lines "$work/by-name" "$what" 'line 1' 'line 2' 'line 3' end
expect_lines "$work/created" "$what" last

what="a file that is written all the time"
fresh
write_job <<'EOF'
touch sim.out
tail -f sim.out >copy & follower=$!
inotifywait --monitor --event close_write sim.out &>closes & watcher=$!
until grep -q established closes; do sleep 0.05; done
mpirun -n 1 bash -c 'exec >>sim.out; n=0
    until [ -L "$0" ]; do echo $((++n)); read -rt 0.001 <> <(:); done; echo end' "$1"
until cmp -s sim.out copy; do sleep 0.05; done
kill $follower $watcher
EOF
begin_transparent --interval off -- "$job" "$gate.5"
await_text "$work/copy" '^100$'
take_snapshot
"$cairn" stop "$dir" >/dev/null || fail "$what: no stop"
finish
expect_code 85 "$what"
! grep 'cannot be saved' "$err" || fail "$what: the script is not saved"
ln -s open "$gate.5"
run_transparent --interval off -- "$job" "$gate.5"
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: .*watches .*sim.out for the close of a written file' "$what"
report
