#!/usr/bin/env bash
# timeout: 240
# covers: src/transparent/journal/undo/unsaved.c src/transparent/companion/unfinished.c
# covers: src/transparent/companion/obstacles.c src/transparent/companion/look.c
# A rollback does not take back the files that a job has finished while it could not be saved. It
# needs no option if the job has only been writing a log, or if the obstacle has passed.
# shellcheck disable=SC2016 # for the jobs
readme_form=yes
# shellcheck source=tests/mpi/fallback/common.sh
. "$(dirname "$0")/common.sh"

# `$train WORD...` holds the device, does what the words say, and waits for the gate "end".
export train=$room/train
cat >"$train" <<'EOF'
#!/bin/bash
pass() { until [ -L "$room/gate-$1" ]; do sleep 0.1; done; }
exec 9<"$device"
for word; do
    case $word in
    saves) date +%s%N >>epoch ;;
    edits) echo today >notes ;;
    logs) exec 8>>log && echo line >&8 ;;
    prints) exec 7>notes && echo first >&7 && echo second >&7 ;;
    rewrites) python3 -c 'import os; os.write(8, b"1"); os.pwrite(8, b"2", 0)' ;;
    opens) exec 8>log ;;
    writes) date +%s%N >epoch && sleep 0.05 && md5sum epoch ;;
    closes) pass close && exec 8>&- ;;
    releases) pass release && exec 9<&- ;;
    esac
done
pass end
EOF
chmod a+rx "$train"

has_no_obstacle() {
    ! is_unsaved
}

# Whether some rank has told its journal that it is still writing the log.
has_unfinished() {
    grep -rqzxF --include='unfinished-*' "$(realpath "$work")/log" "$dir"
}

has_no_unfinished() {
    ! has_unfinished
}

# begin_unsaved WHAT ARG...: starts `cairn ARG...`, and waits until it has found the obstacle.
begin_unsaved() {
    what=$1 line=("${@:2}")
    echo "- $what"
    fresh
    rm -f "$room"/gate-*
    echo yesterday >"$work/notes" && give "$work"
    begin_transparent "${line[@]}"
    await "the obstacle" is_unsaved
    await_text "$err" 'cannot be saved: .*--own-restart'
    rm -rf "$room/before" && cp -a "$work" "$room/before"
}

# expect_refusal FILE: the run has ended with both choices, and has touched nothing.
expect_refusal() {
    expect_code 66 "$what"
    expect_text "$err" "has finished .*/$1 .*No file was touched.*--own-restart.*--force" "$what"
    diff -r "$room/before" "$work" || fail "$what: the files were touched"
}

begin_unsaved "a relaunch, the repeated line and a resume are refused" --script -- "$train" saves
kill_program 0 && finish
expect_refusal epoch
run_transparent "${line[@]}"
expect_refusal epoch
run_cairn resume "$dir"
expect_refusal epoch
let_pass end
run_cairn resume --force "$dir"
expect_code 0 "$what: --force"
expect_count "$work/epoch" . 1
! cmp -s "$room/before/epoch" "$work/epoch" || fail "$what: --force has not repeated the work"

begin_unsaved "an edit by a rank, and the other choice" -n 2 -- "$train" edits
kill_program 1 && finish
expect_refusal notes
echo later >"$work/notes"
let_pass end
run_transparent --own-restart "${line[@]}"
expect_code 0 "$what: --own-restart"

write_job <<<'echo script >first; mpirun -n 1 "$train" saves'
begin_unsaved "a step after a stop" --script -- "$job"
kill -TERM "$pid" && finish
expect_code 85 "$what"
run_cairn resume "$dir"
expect_refusal epoch

begin_unsaved "a file that has been read" --script -- "$train" writes
kill_program 0 && let_pass end && finish
expect_refusal epoch

begin_unsaved "an open file that is overwritten is no log" --script -- "$train" opens rewrites
await "the list of open files" has_unfinished
await_text "$work/log" 2 && cp -a "$work/log" "$room/before"
kill_program 0 && let_pass end && finish
expect_refusal log

begin_unsaved "a log is not finished" --script -- "$train" prints logs
await "the list of open files" has_unfinished
life=$(next_life)
kill_program 0 && await_step 0 "$life"
let_pass end && finish
expect_code 0 "$what"
expect_lines "$work/log" "$what" line

begin_unsaved "a log that has been closed is finished" --script -- "$train" logs closes
await "the list of open files" has_unfinished
let_pass close
await "the end of that list" has_no_unfinished
kill_program 0 && finish
expect_refusal log

begin_unsaved "a passing obstacle changes nothing" --script --interval 1h -- "$train" saves releases
let_pass release
await "the end of the obstacle" has_no_obstacle
life=$(next_life)
kill_program 0 && await_step 0 "$life"
let_pass end && finish
expect_code 0 "$what"
expect_count "$work/epoch" . 1

begin_unsaved "an obstacle that has cost a snapshot counts until the next" -n 1 --interval 1h -- "$train" saves releases
run_cairn snapshot "$dir"
[ "$code" != 0 ] || fail "$what: a snapshot was taken"
let_pass release
await "the end of the obstacle" has_no_obstacle
kill_job
run_transparent "${line[@]}"
expect_refusal epoch

what="snapshots that keep failing"
echo "- $what"
fresh
rm -f "$room"/gate-*
begin_transparent --script --interval 1h -- env device=/dev/null "$train" logs saves
await "the job's file" test -s "$work/epoch"
mkdir -p "$dir/snapshots" && chmod a-w "$dir/snapshots"
"${as_user[@]}" "$cairn" snapshot "$dir" 2>/dev/null
! has_lasting_obstacle || fail "$what: one failure counts"
"${as_user[@]}" "$cairn" snapshot "$dir" 2>/dev/null
await_text "$err" 'keep failing.*--own-restart'
await "the list of open files" has_unfinished
chmod u+w "$dir/snapshots"
rm -rf "$room/before" && cp -a "$work" "$room/before"
kill_program 0 && let_pass end && finish
expect_refusal epoch
report
