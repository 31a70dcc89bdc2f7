#!/usr/bin/env bash
# timeout: 300
# A run whose DIR is removed or renamed goes on unsaved, and never rolls back afterwards.
# shellcheck disable=SC2016 # for the jobs
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

export room
lost='warning: .* was removed or renamed, so the run goes on unsaved'
# It uses its standard error, a file and its input only after the loss.
export late="$gated"'; echo late >&2; echo "$0" >>results; [ "${OMPI_COMM_WORLD_RANK:-0}" != 0 ] || wc -l'
seq 100000 >"$room/numbers" && chmod a+r "$room/numbers"

begin_case() {
    what=$1
    echo "- $what"
    rm -rf "$room/open" "$room/moved"
    fresh
}

# As with any running writer, `rm -r` fails if a file is created at that moment.
remove() {
    until_true "$limit" rm -rf "$room/state" || fail "$what: DIR cannot be removed"
}

rename() {
    mv "$room/state" "$room/moved"
}

# begin_piped OPTION... -- COMMAND...: its input and its output are pipes.
begin_piped() {
    local as_user=("${as_user[@]}" bash -o pipefail -c 'cat | "$@" | cat' bash)
    input=$room/numbers begin_transparent "$@"
}

# finish_unsaved STATUS LINE...: the output has these lines, and the loss has one warning.
finish_unsaved() {
    open_ranks
    finish
    expect_code "$1" "$what"
    expect_lines "$out" "$what" "${@:2}"
    expect_count "$err" "$lost" 1
    expect_count "$err" warning 1
    [ ! -e "$room/state" ] || fail "$what: DIR is back"
    expect_none_left "$what"
}

for lose in remove rename; do
    begin_case "$lose: a command ends with its own output and status"
    begin_piped -- sh -c "$late; exit 5" serial
    await_text "$out" begins
    "$lose"
    finish_unsaved 5 serial" "{begins,ends} 100000
    expect_count "$err" '^late$' 1

    begin_case "$lose: so do the ranks of a launcher"
    begin_piped -n 2 -- sh -c "$late" rank
    await_text "$out" begins 2
    "$lose"
    finish_unsaved 0 rank" "{begins,begins,ends,ends} 100000
    expect_count "$err" '^late$' 2
    expect_lines "$work/results" "$what" rank rank

    begin_case "$lose: a step goes on, and the next one runs with its own launcher"
    write_job <<'EOF'
seq 7 | mpirun -n 2 sh -c "$late" step 2>&1
echo "status $?"
mpirun -n 1 sh -c 'echo ${PMIX_RANK:+native}; exit 3' 2>/dev/null
echo "status $?"
EOF
    begin_transparent -- "$job"
    await_text "$out" begins 2
    "$lose"
    finish_unsaved 0 step" "{begins,begins,ends,ends} late late 7 "status 0" native "status 3"
done
"${as_user[@]}" "$cairn" status "$room/moved/run" >"$out" 2>"$err"
expect_text "$out" finished "the renamed DIR of a finished run"

begin_case "a script removes its DIR, and returns before its background job"
run_transparent -- sh -c 'rm -rf "$0" || rm -r "$0"; (eval "$gated"; echo done >results) >/dev/null 2>&1 & exit 4' "$dir"
expect_code 4 "$what"
open_ranks
until_true "$limit" test -s "$work/results" || fail "$what: the job was ended"
expect_none_left "$what"

begin_case "background jobs outlive their DIR, also beside a new run in its place"
job_of() {
    run_transparent -- sh -c '(eval "$gated"; echo "$0" >>results) >/dev/null 2>&1 &' "$1"
    expect_code 0 "$what"
}
job_of old
until_true "$limit" rm -rf "$dir"
job_of new
# The old lease has been due twice by the time that the new one has been renewed as often.
lease=$(ls "$dir/lock.holder")
has_other_lease() { [ "$(ls "$dir/lock.holder")" != "$lease" ]; }
for _ in 1 2; do
    until_true "$limit" has_other_lease && lease=$(ls "$dir/lock.holder")
done
open_ranks
expect_none_left "$what"
expect_lines "$work/results" "$what" old new

# A lease that cannot be renewed lets its guard's timer expire. A supervisor that took that signal
# for the job's would not be held back, and would kill the job's children with it.
begin_case "the supervisor leaves the signal of its lease's guard unblocked"
begin_transparent -- sh -c "$gated" guarded
await_text "$out" begins
until_true 10 grep -q '^SigBlk:.[0-38-9ab]' "/proc/$(pgrep -P "$pid" -x cairn)/status" || fail "$what: it does not"
open_ranks
finish
expect_code 0 "$what"

begin_case "a spare does not begin again afterwards"
begin_transparent --spares 1 -n 1 -- sh -c 'echo once >>results; eval "$gated"; echo $$; exec sleep 1000' rank
await_text "$out" begins
remove
open_ranks
await_text "$out" '^[0-9]+$'
must_kill "$(tail -n 1 "$out")"
finish
expect_code 73 "$what"
expect_lines "$work/results" "$what" once
[ ! -e "$room/state" ] || fail "$what: DIR is back"

begin_case "a failure afterwards ends the run, which is not resumed in silence"
begin_transparent --interval off -n 2 -- sh -c 'eval "$gated"; echo "$0" >>results; echo $$; exec sleep 1000' rank
await_text "$out" begins 2
take_snapshot
rename
open_ranks
await_text "$out" '^[0-9]+$' 2
must_kill "$(tail -n 1 "$out")"
finish
expect_code 73 "$what"
expect_text "$err" 'was removed or renamed during the run' "$what"
dir=$room/moved/run
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'changes that it has not recorded.*--force' "$what"
expect_lines "$work/results" "$what" rank rank
rm "$room/open"
"${as_user[@]}" "$cairn" resume --force "$dir" >"$out" 2>"$err" </dev/null &
pid=$!
started+=("$pid")
await "the forced resume" has_computed 2

what="a renamed DIR can still stop its run"
mv "$dir" "$dir+"
await_text "$err" "$lost"
"${as_user[@]}" "$cairn" stop --force "$dir+" >/dev/null 2>&1
finish
expect_code 73 "$what"
expect_none_left "$what"
report
