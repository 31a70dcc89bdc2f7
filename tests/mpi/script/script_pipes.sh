#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/command/supervisor/steps src/transparent/task src/command/supervisor/stdin
# covers: src/command/supervisor/output
# The standard streams of a launcher in a script: files, pipes, and what it leaves of its input.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

export open=$room/open
what="redirections, across a kill and a stop of the script"
write_job <<'EOF'
seq 300000 >numbers
mpirun -n 1 sh -c 'cat; echo errors >&2; sh -c "$gated" a >&2' <numbers 2>errors | mpirun -n 1 cksum >sum &
yes | mpirun -n 1 sh -c "head -n 1; $gated" yes &
{ echo early; until [ -e "$open" ]; do sleep 0.2; done; echo late; } | mpirun -n 1 cat >slow &
wait
cat slow
cksum <numbers | cmp - sum

mpirun -n 1 sh -c 'cat; echo 2 >&2; echo 3' >merged 2>&1 <<<1
mpirun -n 1 sh -c 'cat; echo lost; exit 4' <&- >&- 2>&-
echo "closed $?"
printf '%s\n' one two | while read -r word; do mpirun -n 1 echo "eats $word"; done
mkfifo never
mpirun -n 1 yes endless <>never 2>/dev/null | head -n 1
echo "head ${PIPESTATUS[0]}"
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" "yes begins"
await_text "$work/slow" early
await_text "$work/errors" "a begins"
kill_script
stop_and_resume
[ -z "$(find "$dir/steps" -name stdin -size +16M)" ] || fail "$what: the input from yes is not bounded"
open_ranks
finish
expect_code 0 "$what"
expect_lines "$out" "$what" y "yes begins" "yes ends" early late "closed 4" "eats one" endless "head 1"
expect_lines "$work/errors" "$what" errors "a begins" "a ends"
expect_lines "$work/merged" "$what" 1 2 3
expect_none_left "$what"

what="other input after a rollback"
fresh
rm "$open"
write_job <<'EOF'
{ until [ -e "$open" ]; do sleep 0.2; done; date +%N; } | mpirun -n 1 sh -c 'echo begins; cat; sleep 900'
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" begins
await_step 1
open_ranks
await_text "$out" '^[0-9]+$'
kill_program 0
finish
expect_code 66 "$what"
expect_text "$err" 'gave it other standard input' "$what"
report
