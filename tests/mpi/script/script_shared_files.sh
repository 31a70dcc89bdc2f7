#!/usr/bin/env bash
# Tasks print to one file, and read and lock files that the others append to.
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
gates=$room/state

# start_task NUMBER OPTION... -- PROGRAM ARG...: its output is appended to all.txt.
start_task() {
    dir=$room/state/$1 err=$room/err$1 show=$room/err$1
    "${as_user[@]}" "$cairn" run --transparent --dir "$dir" --grace "$patience" --interval off "${@:2}" \
        >>"$work/all.txt" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

has_copies() {
    has_lines "$work/all.txt" "^$1\$" "$2"
}

# A kill inside a write would leave a doubt, which unit.output_crash covers.
has_recorded_more() {
    ! cmp -s "$dir"/transparent/*/output/shown "$room/shown"
}

echo "- tasks that print the same lines come through a stop and a kill"
: >"$work/all.txt" && give "$work"
write_job <<END
for n in 1 2 3; do echo "line \$n"; until [ -e $gates/\$1-\$n ]; do sleep 0.05; done; done
END
start_task 1 -n 1 -- "$job" 1
await "task 1" has_copies 'line 1' 1
stop_by USR2
start_task 2 -n 1 -- "$job" 2
await "task 2" has_copies 'line 1' 2
take_snapshot
cp "$dir"/transparent/*/output/shown "$room/shown"
touch "$gates/2-1"
await "task 2" has_copies 'line 2' 1
await "its record" has_recorded_more
kill_job
touch "$gates"/{1,2}-{1,2,3}
start_task 1 -n 1 -- "$job" 1
first=$pid
start_task 2 -n 1 -- "$job" 2
for pid in $pid $first; do
    finish
    expect_code 0 "the same lines"
done
expect_lines "$work/all.txt" "the same lines" 'line '{1,2,3}{,}
expect_no_text <(cat "$room"/err[12]) warning "the same lines"

echo "- a script that reads and locks common files waits for the lock, and is not refused"
fresh
echo other | tee "$work"/{read,appended,large} >/dev/null
truncate -s 2M "$work/large"
echo 0 >"$work/counter" && : >"$work/all.txt" && give "$work"
write_job <<END
grep -q other read && grep -q other appended && echo own >>appended
exec 3<read 4<large 5<counter
flock 5
echo ready
until [ -e $gates/go ]; do sleep 0.05; done
flock -n counter true || echo locked
xargs <&3
tail -n 1 <&4
END
start_task 1 --script -- "$job"
await "the script" has_copies ready 1
stop_by USR2
printf '\nmore\n' | tee -a "$work"/{read,large} >/dev/null
printf 'other\nown\n' >"$work/appended"
run "${as_user[@]}" "$cairn" verify "$dir"
expect_code 0 "verify"
expect_text <(cat "$out" "$err") 'read has grown; that does not prevent' "verify"
expect_no_text <(cat "$out" "$err") appended "verify"

exec {lock}<"$work/counter" && flock "$lock"
start_task 1 --script -- "$job" {lock}<&- && finish
expect_code 2 "a line that is added to the input of a job that is no task"
start_task 1 --script --unless-done 0 --grace 1h -- "$job" {lock}<&- # a stop does not wait for the lock
await "the wait" grep -rqs 'counter is locked by another process' "$dir/log"
expect_text "$err" 'warning: the input file read has grown' "a job that is no task"
stop_by USR2
expect_no_text "$err" 'is lost' "a stop during the wait"
touch "$gates/go"
SLURM_ARRAY_TASK_ID=1 start_task 1 --script -- "$job" {lock}<&-
await "the second wait" has_lines "$dir/log/output" 'counter is locked by another process' 2
exec {lock}<&-
finish
expect_code 0 "common files"
expect_no_text "$err" warning "a task of an array"
expect_lines "$work/all.txt" "common files" ready locked 'other more' more

echo "- rollbacks of a step that appends, and of its script, keep another task's line"
fresh
: >"$work/steps.txt" && give "$work"
write_job <<END
mpirun -n 1 sh -c 'find $gates/again 2>/dev/null | grep -c again
    until [ -e $gates/go ]; do sleep 0.05; done' >>steps.txt
END
start_task 1 --script -- "$job"
await_text "$work/steps.txt" 0
echo 1 >>"$work/steps.txt"
kill_script # its stand-in writes the line again
touch "$gates/again"
in_step 1 kill_program 0
await_step 1 2
touch "$gates/go"
finish
expect_code 88 "a step"
expect_lines "$work/steps.txt" "a step" 0 1
expect_text "$err" "NOT EXACT: standard output of step 1 .*/exact-stdout$" "a step"

expect_none_left "the end"
report
