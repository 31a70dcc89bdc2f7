#!/usr/bin/env bash
# timeout: 240
# cairn run: exit statuses, what is restarted and what is not, lost mpirun, hang, stop and go on, one run a folder.
. "$(dirname "$0")/../common.sh"

fake=$tools/program_fake
dir=$room/dir

fresh() {
    rm -rf "$dir"
}

echo "- a job that ends well; its stderr passes"
fresh
run "$cairn" run --dir "$dir" -n 2 -- "$fake" --at 3 1 rules
expect_code 0 "a healthy job"
expect_text "$out" '^fake: 20 steps$' "its output"
expect_no_text "$err" 'restart 1' "a healthy job"
[ ! -e "$dir/status" ] || fail "DIR/status is still there after the end"
expect_text "$err" '^-{74}$' "a rule of the job"
expect_text "$err" '^a table$' "a line of the job behind a rule"
expect_text "$err" '^\[vm\] no number$' "a bracket of the job"
expect_text "$err" '^no end of line' "an unfinished line"

echo "- output passes through untouched"
fresh
head -c 300000 /dev/urandom >"$room/bytes"
run "$cairn" run --named-state --dir "$dir" -n 1 -- cat "$room/bytes"
expect_code 0 "cat"
cmp -s "$room/bytes" "$out" || fail "the job's output was changed"

echo "- mpirun's stderr does not pass"
fresh
run "$cairn" run --named-state --dir "$dir" --restarts 0 -n 1 -- sh -c 'printf half; sleep 0.3; kill -9 $$'
expect_code 69 "no restart allowed"
expect_no_text "$err" 'mpirun noticed|-----|Primary job' "mpirun's noise behind half a line of output"
expect_text "$err" 'rank 0 was killed \(signal 9\)' "who died, behind half a line of output"

echo "- the job's own failure is passed on and not restarted"
for how in exit:3 abort:3; do
    fresh
    run "$cairn" run --dir "$dir" -n 2 -- "$fake" --at 3 1 $how
    expect_code 3 "$how"
    expect_no_text "$err" 'restart 1' "$how"
    expect_text "$err" 'rank 1 ended with exit status 3' "$how"
done
fresh
run "$cairn" run --dir "$dir" -n 3 -- "$fake" --at 3 1 exit:0
expect_code 1 "exit:0 in the middle of the job"
expect_text "$err" 'rank 1 ended with exit status 0 in the middle of the job' "exit:0 in the middle of the job"
expect_no_text "$err" 'vanished|; restart' "exit:0 in the middle of the job"
fresh
run "$cairn" run --dir "$dir" -n 2 -- "$fake" --no-such-option
expect_code 3 "wrong arguments of the job"
expect_no_text "$err" 'restart 1' "wrong arguments of the job"
fresh
run "$cairn" run --dir "$dir" -n 2 -- "$room/nowhere"
expect_code 2 "no such program"
expect_text "$err" "$room/nowhere" "no such program"

echo "- what a restart may help is restarted"
while read -r how pattern; do
    fresh
    run "$cairn" run --dir "$dir" -n 2 -- "$fake" --at 3 1 "$how"
    expect_code 0 "$how"
    expect_text "$err" "$pattern; restart 1 of 10; no snapshot was committed yet: starting from the beginning" "$how"
    expect_text "$out" '^fake: 20 steps$' "$how"
done <<'CASES'
signal:11 rank 1 crashed \(signal 11.*\)
exit:75 rank 1 gave up \(exit status 75.*\)
signal:9 rank 1 was killed \(signal 9\)
CASES
# These look at the last of those runs.
expect_no_text "$err" 'mpirun|-----|\[.*:[0-9]+\]' "mpirun's noise"
expect_text "$dir/log/mpirun.log" 'noticed that process rank 1' "the log"
expect_text "$dir/log/mpirun.log" '^== launch 1' "the log"
fresh
run "$cairn" run --dir "$dir" -n 2 -- "$fake" --before signal:9
expect_code 0 "killed before it joined"

echo "- killed when the answer is out: no second answer"
fresh
run "$cairn" run --dir "$dir" -n 3 -- "$fake" --late
expect_code 0 "killed at the end"
expect_text "$err" 'rank 1 was killed \(signal 9\), but the job had ended by then' "killed at the end"
[ "$(wc -l <"$out")" -eq 1 ] || fail "killed at the end: the answer is not there once"

echo "- hang"
fresh
run "$cairn" run --dir "$dir" -n 3 --hang-timeout "$slowness" -- "$fake" --at 5 2 hang
expect_code 0 "hang"
expect_text "$err" "no progress for [0-9]+ s: rank 2 \(.*\) stalled at step 4; restart 1" "hang"
idle=$(sed -n '/no progress for/{s/.*no progress for \([0-9]*\) s.*/\1/p;q}' "$err")
[ "${idle:-0}" -ge "$slowness" ] || fail "hang: reported after $idle s, before the timeout"

echo "- gives up"
fresh
run "$cairn" run --dir "$dir" -n 2 --restarts 2 -- "$fake" --at 3 1 signal:9 --always
expect_code 69 "gives up"
expect_text "$err" 'still failing after 2 restarts' "gives up"
expect_text "$err" "To resume: $cairn resume $dir\$" "gives up"
[ "$(grep -c 'launch [0-9]: rank 1 was killed' "$err")" -eq 3 ] || fail "gives up: three failures are not told"

echo "- mpirun is killed, or stands still while a process dies"
fresh
export LINGER_TIMES=20 # a step takes a second until let_go
begin_lasting 50000 "$cairn" run --dir "$dir" -n 3 -- "$fake" --ms 50
until_true 10 heartbeats "$dir" 2 || fail "no sign of life"
must_kill "$(mpirun_of "$pid")"
let_go
finish
expect_code 0 "mpirun killed"
expect_text "$err" 'mpirun was killed \(signal 9\); restart 1' "mpirun killed"
fresh
begin_lasting 50000 "$cairn" run --dir "$dir" -n 3 -- "$fake" --ms 50
until_true 10 heartbeats "$dir" 2 || fail "no sign of life"
rank=$(ranks_of "$pid" | tail -n 1)
kill -STOP "$(mpirun_of "$pid")"
must_kill "$rank"
let_go
finish
expect_code 0 "mpirun stopped"
expect_text "$err" 'died and mpirun did not notice; restart 1' "mpirun stopped"

echo "- one run a folder; a killed supervisor takes its launch along"
fresh
begin_lasting 50000 "$cairn" run --dir "$dir" -n 3 -- "$fake" --ms 50
until_true 10 heartbeats "$dir" 2 || fail "no sign of life"
first=$pid
ranks=$(ranks_of "$pid")
timeout "$patience" "$cairn" run --dir "$dir" -n 2 -- "$fake" 2>"$room/second" >/dev/null
[ $? -eq 2 ] || fail "a second run in one folder was not refused"
expect_text "$room/second" "$dir is in use by another .cairn run. \(process [0-9]+ on" "a second run"
must_kill "$first"
wait "$first" 2>/dev/null
run "$cairn" run --dir "$dir" -n 3 -- "$fake" --ms 50
expect_code 0 "going on after a killed supervisor"
expect_text "$err" 'resuming the unfinished run' "going on after a killed supervisor"
for rank in $ranks; do
    until_true 20 is_dead "$rank" || fail "a rank of the killed supervisor lives on"
done
fresh
begin_lasting 50000 "$cairn" run --dir "$dir" -n 2 -- "$fake" --ms 50
until_true 10 heartbeats "$dir" 1 || fail "no sign of life"
left=("${TMPDIR:-/tmp}/cairn-mpi-$(sed -n 's/.*"run": *"\([0-9a-f]*\)".*/\1/p' "$dir/run.json")")
left+=("/dev/shm/$(basename "${left[0]}")")
[ -d "${left[0]}" ] && [ -d "${left[1]}" ] || fail "a launch has no folders of its own: ${left[*]}"
must_kill "$pid"
wait "$pid" 2>/dev/null
goes_with_the_next() {
    "$cairn" run --quiet --dir "$room/other" -n 1 -- "$fake" --steps 1 && [ ! -e "${left[0]}" ] && [ ! -e "${left[1]}" ]
}
unset LINGER_TIMES
until_true 20 goes_with_the_next || fail "what a killed supervisor left stays: $(ls -d "${left[@]}" 2>&1)"

echo "- SIGUSR1 takes a snapshot, SIGTERM stops, the same command goes on"
bank=("$jobs/bank" --transfers 3000 --work 400)
fresh
trap '' HUP # as nohup does it: the job outlives its terminal
begin_lasting 400 "$cairn" run --dir "$dir" -n 2 --interval off -- "${bank[@]}"
trap - HUP
until_true 20 rank_shows "$dir" 1 'phase running.* done [1-9]' || fail "bank does not run"
kill -HUP "$pid"
kill -USR1 "$pid"
until_true 20 has_committed "$dir" || fail "SIGUSR1: no snapshot was committed"
first=$(committed "$dir")
kill -TERM "$pid"
finish
expect_code 85 "SIGTERM"
expect_text "$err" "To resume: $cairn resume $dir\$" "SIGTERM"
[ "$(committed "$dir")" \> "$first" ] || fail "SIGTERM: no last snapshot was taken"
run "$cairn" run --dir "$dir" -n 3 --interval off -- "$jobs/heat" --size 100
expect_code 2 "other arguments"
expect_text "$err" '--start-over' "other arguments"
run "$cairn" run --dir "$dir" -n 2 --interval off -- "${bank[@]}"
expect_code 0 "going on"
expect_text "$err" 'restarted from snapshot' "going on"
cp "$out" "$room/resumed"
run "$cairn" run --dir "$dir" -n 2 --interval off -- "${bank[@]}"
expect_code 0 "after the end"
expect_no_text "$err" 'restarted from|resuming' "after the end a new run begins"
cmp -s "$out" "$room/resumed" || fail "going on: another answer"

echo "- a run.json that is missing beside committed snapshots, output that cannot be written, a wrong environment"
[ -n "$(committed "$dir")" ] || fail "no snapshot was left by the run before"
mv "$dir/run.json" "$room/run.json"
run "$cairn" run --dir "$dir" -n 2 --interval off -- "${bank[@]}"
expect_code 66 "run.json is missing"
expect_text "$err" 'run.json is missing' "run.json is missing"
CAIRN_DIR=$dir OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 run mpirun --oversubscribe -n 2 "${bank[@]}"
expect_code 66 "run.json is missing, plain mpirun"
fresh
show=$err
timeout "$patience" "$cairn" run --dir "$dir" -n 2 --interval off -- "$jobs/scan" --group-by origin "$top/data/flights" \
    >/dev/full 2>"$err" </dev/null
code=$?
expect_code 74 "standard output is full"
expect_text "$err" 'standard output' "standard output is full"
fresh
timeout "$patience" "$cairn" run --dir "$dir" -n 2 --interval off -- "$jobs/heat" --size 32 --steps 50 >&- 2>"$err" \
    </dev/null
code=$?
expect_code 74 "standard output is closed"
expect_no_text "$dir/lock" 'steps' "standard output is closed"
# Some programs leave their pipes so that a write to a full one fails.
# shellcheck disable=SC2016
perl -MFcntl -e 'fcntl(STDOUT, F_SETFL, O_WRONLY | O_NONBLOCK); exec @ARGV' \
    "$cairn" run --named-state --quiet --dir "$room/full" -n 1 \
        -- sh -c 'head -c 200000 /dev/zero | tr "\\0" x' 2>"$err" </dev/null |
    { read -r text || [ ${#text} -eq 200000 ]; } || fail "a slow reader of standard output has not got all"
mkfifo "$room/fifo"
timeout "$patience" cat "$room/fifo" >"$room/read" &
started+=("$!")
fresh
run "$cairn" run --dir "$dir" -n 2 --interval off -- "$jobs/scan" --output "$room/fifo" "$top/data/flights"
expect_code 0 "scan --output to a FIFO"
[ -p "$room/fifo" ] || fail "scan --output replaced a FIFO"
fresh
CAIRN_CLOCK=vektor run "$cairn" run --dir "$dir" -n 2 -- "$jobs/heat" --size 40 --steps 5
expect_code 1 "a wrong CAIRN_CLOCK"
expect_text "$err" 'CAIRN_CLOCK' "a wrong CAIRN_CLOCK"

echo "- a stop that takes too long"
fresh
begin "$cairn" run --dir "$dir" -n 2 --grace 0.5 -- "$fake" --at 5 1 hang-aloud
await_text "$out" 'fake: hangs'
until_true 10 rank_shows "$dir" 1 'step 4 ' || fail "fake does not run"
kill -TERM "$pid"
finish
expect_code 85 "grace time over"
expect_text "$err" 'killed before it had finished stopping' "grace time over"

echo "- a wish, and a death, while all begin"
begin_lasting 1000 env CAIRN_RUN=0123456789abcdef "$jobs/bank" --transfers 300 --work 1000 # alone, without mpirun
in_mpi() {
    [ "$(cat "/proc/$pid/comm")" = bank ] && [ "$(find "/proc/$pid/task" -maxdepth 1 -mindepth 1 | wc -l)" -gt 1 ]
}
until_true 20 in_mpi || give_up "a wish: bank does not begin"
kill -USR1 "$pid"
let_go
finish
[ "$code" -ne $((128 + 10)) ] || fail "a wish while MPI begins ends the process"
fresh
# One of them is long in cairn_init, where all agree on many things: nobody may stop there.
LATE_PROCESS=1 LATE_MS=2500 LD_PRELOAD=$tools/preload_late.so begin_lasting 1000 \
    "$cairn" run --dir "$dir" -n 3 --interval off -- "$jobs/heat" --size 50 --steps 1000 --work 1000
all_listen() { ranks_show "$dir" 3 'phase running'; }
until_true 20 all_listen || give_up "a stop: the processes do not begin"
kill -TERM "$pid"
finish
expect_code 85 "a stop while all begin"
has_committed "$dir" || fail "a stop while all begin: no last snapshot"
fresh
# It uses Cairn only after it was told to end, and then waits for an mpirun that stands still.
begin "$cairn" run --named-state --dir "$dir" -n 2 -- bash -c 'trap told=yes TERM; echo >>"$0"
    until [ -n "$told" ]; do sleep 0.1; done; exec "$@"' "$room/begun" "$jobs/bank" --transfers 1000
both_have_begun() { [ "$(wc -l <"$room/begun")" -eq 2 ]; }
until_true 20 both_have_begun || give_up "a stop before Cairn begins: the job does not begin"
kill -TERM "$pid"
finish
expect_code 85 "a stop before Cairn begins"
rm -rf "$dir"
LINGER_TIMES=1000 begin_lasting 100 "$cairn" run --dir "$dir" -n 2 --interval off --spares 1 -- \
    "$jobs/bank" --transfers 1000 --work 100
until_true 20 heartbeats "$dir" 0 || give_up "a death: process 0 does not begin"
must_kill "$(ranks_of "$pid" | sort -n | tail -n 1)" # one without a process: those with one would wait for it for ever
let_go
finish
expect_code 0 "a death while all begin"

echo "- wrong usage"
for options in "-n 0" "--kill 2@1" "--kill 1@x" "--kill 1@101%" "--interval never" "--restarts -1" "--keep 0" "--nonsense"; do
    # shellcheck disable=SC2086
    run "$cairn" run -n 2 $options --dir "$dir" -- "$fake"
    expect_code 2 "$options"
done
run "$cairn" run -n 2
expect_code 2 "no job"
run "$cairn" run --help
expect_code 0 "--help"
expect_text "$out" '--hang-timeout' "--help"

report
