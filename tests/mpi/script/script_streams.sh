#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/command/supervisor/steps src/transparent/task src/command/supervisor/output
# covers: src/transparent/companion/streams
# The standard streams of a job script and its steps: each line once and in order, through
# rollbacks.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
program=$(reachable "$tools/plain_streams")
log=$room/state/job.log

# Like a batch system, appends both streams to $log. With --quiet a resume adds no line to it.
begin_logged() {
    out=$log err=$log
    touch "$log" && give "$log"
    "${as_user[@]}" "$cairn" run --quiet --script --dir "$dir" --grace "$patience" --interval off -- "$job" \
        >>"$log" 2>&1 </dev/null &
    pid=$!
    started+=("$pid")
    show=$log
}

# expect_lines_in_order FILE WHAT LINE...
expect_lines_in_order() {
    diff <(printf '%s\n' "${@:3}") "$1" >"$room/difference" || show=$room/difference fail "$2: ${1##*/} differs"
}

# A script that calls `gate NAME` waits for $work/NAME.
# shellcheck disable=SC2016 # for the script
gate='gate() { until [ -e "$1" ]; do sleep 0.02; done; } 2>/dev/null'

echo "- standard error apart: rollbacks of the script and of a step; reopened streams"
fresh
write_job <<EOF
$gate
echo one >&2
echo two >/dev/stderr
echo three | tee /dev/stdout
exec 3>>/dev/fd/1 4>/dev/stderr
[ -t 1 ] || [ -t 2 ] || echo "no terminal" >&3
gate 1
echo four >&4
echo five >&3
gate 2
mpirun -n 2 $program gate=3 gate=4
echo six >&2
EOF
out=$room/out err=$room/err show=$room/err
"${as_user[@]}" "$cairn" run --script --dir "$dir" --interval off -- "$job" >>"$out" 2>>"$err" </dev/null &
pid=$!
started+=("$pid")
await_text "$out" 'no terminal'
take_snapshot
touch "$work/1"
await_text "$out" five
await_text "$err" four
kill_script
touch "$work"/{2,3}
await_text "$err" 'at 4'
in_step 1 kill_program 1
await_step 1 2
touch "$work/4"
finish
expect_code 0 "apart"
expect_lines_in_order "$out" "apart" three three 'no terminal' five
expect_lines_in_order "$err" "apart" one two four 'at 3' 'at 4' six

echo "- one log: the order of the two streams, a stop within a line, and a script that reads its log"
fresh
write_job <<EOF
$gate
set -x
echo out
mpirun -n 1 $program text=half gate=1 text=rest 2>errors
{ set +x; } 2>/dev/null
printf ' and 1 of 2'
gate 2
printf ', 2 of 2\\n'
mpirun -n 1 sh -c 'echo a; echo b >&2; echo c; echo d >/dev/stderr'
cp $log copy
exec 5<$log
echo "by its name" >>$log
echo more
gate 3
EOF
begin_logged
await_text "$work/errors" 'at 1'
await_text "$log" '^half'
stop_by USR2
echo 'slurmstepd: first' >>"$log"
touch "$work/1"
begin_logged
await_text "$log" '1 of 2'
stop_by USR2
echo 'slurmstepd: second' >>"$log"
touch "$work/2"
begin_logged
await_text "$log" '^more'
take_snapshot
kill_job
touch "$work/3"
begin_logged
finish
expect_code 0 "one log"
lines=('+ echo out' out "+ mpirun -n 1 $program text=half gate=1 text=rest" 'halfslurmstepd: first'
    'rest and 1 of 2slurmstepd: second' ', 2 of 2' a b c d)
expect_lines_in_order "$work/copy" "the script's copy" "${lines[@]}"
expect_lines_in_order "$log" "one log" "${lines[@]}" 'by its name' more

echo "- steps that print at once, and a script that rolls back: killed alone, and with its host"
fresh
write_job <<EOF
$gate
for n in 1 2; do
    mpirun -n 1 sh -c 'for i in 1 2 3 4; do until [ -e \$0\$i ]; do sleep 0.02; done; echo "step \$0\$i"; done' \$n &
done
wait
gate last
EOF
begin_logged
await_step 1
await_step 2
for line in 21 11 22 12; do
    touch "$work/$line"
    await_text "$log" "^step $line"
done
kill_program 0
touch "$work"/{13,23}
await_text "$log" '^step .3' 2
kill_job
touch "$work"/{14,24,last}
begin_logged
finish
expect_code 0 "several steps"
sort "$log" >"$room/sorted"
expect_lines_in_order "$room/sorted" "several steps" "step "{1,2}{1,2,3,4}

echo "- input that grows: a dialogue through a rollback, and an endless writer; binary output"
fresh
write_job <<EOF
export CAIRN_JOIN=0 # as on several hosts; otherwise a step in a dialogue joins the script
coproc mpirun -n 2 $program 'text=first?' copy=1 gate=1 gate=2 'text=second?' copy=1 2>errors
exec {from}<&"\${COPROC[0]}" {to}>&"\${COPROC[1]}"
for answer in one two; do
    read -rd '?' prompt <&\$from && echo \$answer >&\$to && read -r reply <&\$from && echo "\$prompt \$reply"
done
wait
yes | mpirun -n 1 $program copy=2
mpirun -n 1 $program binary=1500000 gate=3 binary=100000 2>errors | gzip >data.gz
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" 'first one'
await_text "$work/errors" 'at 1'
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "no snapshot"
touch "$work/1"
await_text "$work/errors" 'at 2'
in_step 1 kill_program 0
await_step 1 2
touch "$work/2"
await_text "$work/errors" 'at 3'
in_step 3 kill_program 0
await_step 3 2
touch "$work/3"
finish
expect_code 0 "input"
expect_lines_in_order "$out" "input" 'first one' 'second two' y y
[ ! -s "$err" ] || fail "input: there are messages"
[ "$(stat -c %s "$(step_dir 2)/stdin" 2>/dev/null || echo 0)" -lt 20000000 ] || fail "endless input is not bounded"
"${as_user[@]}" mpirun "${raw[@]}" -n 1 "$program" binary=1600000 </dev/null | cmp -s - <(gzip -d <"$work/data.gz") ||
    fail "binary output differs from that under mpirun"

echo "- binary output to a pipe that differs after a rollback makes the run inexact"
fresh
write_job <<EOF
mpirun -n 1 sh -c 'head -c 50000 /dev/urandom; exec $program gate=1' | cat >data
echo "status \${PIPESTATUS[0]}"
EOF
begin_transparent --script --interval off -- "$job"
await "the first data" test -s "$work/data"
await_text "$err" 'at 1'
in_step 1 kill_program 0
await_step 1 2
touch "$work/1"
finish
expect_code 88 "other data"
expect_lines_in_order "$out" "other data" 'status 0'
expect_text "$err" 'NOT EXACT: standard output of step 1 .*exact-stdout$' "other data"
[ "$(stat -c %s "$(step_dir 1)/exact-stdout")" = 50000 ] || fail "the exact output is not kept"

echo "- the log and the files of a stopped script have all that its steps have printed"
fresh
write_job <<'EOF'
count() {
    for ((i = 1; ; i++)); do
        echo "$i"
        : >"$1.$i"
    done
}
export -f count
mpirun -n 1 bash -c 'count file' >file &
mpirun -n 1 bash -c 'count log'
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" '^100$'
await_text "$work/file" '^100$'
stop_run "$dir"
[ ! -e "$work/log.$(($(tail -n 1 "$out") + 1))" ] || fail "the log lacks the step's last lines"
[ ! -e "$work/file.$(($(tail -n 1 "$work/file") + 1))" ] || fail "the step's file lacks its last lines"

expect_none_left "the end"
report
