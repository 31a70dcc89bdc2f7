#!/usr/bin/env bash
# timeout: 240
# The standard streams of --transparent: each line of output once, and input that keeps its
# position, through recoveries in place, relaunches, a killed `cairn run` and resumed runs.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
program=$(reachable "$tools/plain_streams")
joined=$room/joined

at_gate() {
    await_text "$err" "^at $1\$" "${2:-1}"
}

# expect_rank_lines FILE RANKS LINES WHAT: each rank's lines are whole, in order, and there once.
expect_rank_lines() {
    awk -v ranks="$2" -v lines="$3" '
        !/^rank [0-9]+ line [0-9]+ took +[0-9]+ ns$/ || $4 != ++seen[$2] { print "line " NR ": " $0; exit 1 }
        END { for (r = 0; r < ranks; r++) if (seen[r] != lines) { print "rank " r " has " seen[r] " lines"; exit 1 } }
    ' "$1" >"$room/wrong" || fail "$4: $(head -n 1 "$room/wrong")"
}

echo "- the program sees the kinds of files that mpirun gives it"
echo input >"$room/input"
"${as_user[@]}" mpirun "${raw[@]}" --oversubscribe -n 2 "$program" kinds <"$room/input" | sort >"$room/expected"
input=$room/input run_transparent -n 2 -- "$program" kinds
expect_code 0 "kinds"
expect_text "$room/expected" '^rank 0: pipe' "kinds under mpirun"
sort "$out" | cmp -s - "$room/expected" || show=$out fail "the streams are not $(cat "$room/expected")"

echo "- each line once: without a snapshot, in place, and after a killed cairn run"
fresh
command=(-n 3 --spares 1 --interval off -- "$program" lines=300 gate=1 lines=300 gate=2 lines=300 gate=3 lines=300)
begin_transparent "${command[@]}"
await_text "$out" ' line 300 ' 3
at_gate 1
kill_program 1
at_gate 1 2
take_snapshot
touch "$work/1"
await_text "$out" ' line 600 ' 3
at_gate 2
kill_program 0
at_gate 2 2
expect_text "$err" 'recovered in place' "the second death"
touch "$work/2"
await_text "$out" ' line 900 ' 3
take_snapshot
kill_job
expect_no_text "$err" 'warning' "repeated lines that differ in their times"
rm -r "$dir/snapshots/$(committed "$dir")"/process-000001.h5 # so the run resumes from the older one
touch "$work/3"
run_transparent "${command[@]}"
expect_code 0 "the resumed run"
expect_text "$err" '^at 2$' "the resumed run repeats work"
expect_rank_lines "$out" 3 1200 "what was shown"
expect_no_text "$err" 'exact output' "the resumed run"
sort "$dir"/transparent/*/output/rank-* | cmp -s - <(sort "$out") || fail "the times are not those of the last execution"

echo "- binary output and incomplete lines, through a stop and a relaunch"
fresh
command=(-n 1 --interval off -- "$program" binary=3000000 'text=half a' gate=1 'text= line' binary=100000
    gate=2 text=end)
touch "$work"/{1,2}
"${as_user[@]}" mpirun "${raw[@]}" "${command[@]:0:2}" "${command[@]:5}" </dev/null >"$room/expected" 2>/dev/null
rm "$work"/{1,2}
begin_transparent "${command[@]}"
at_gate 1
stop_by USR2
touch "$work/1"
begin_transparent "${command[@]}"
at_gate 2
kill_program 0
touch "$work/2"
finish
expect_code 0 "binary output"
expect_deaths 1 "binary output"
cmp -s "$out" "$room/expected" || fail "binary output differs from that under mpirun"

echo "- nothing is lost at an abort, and a failed run shows its message again"
fresh
for _ in 1 2; do
    run_transparent -n 2 -- "$program" lines=2 'text=ERROR: no input' abort=7
    expect_code 7 "an abort"
    [ "$(grep -c ' line ' "$out")" -eq 4 ] && [ "$(tail -n 1 "$out")" = 'ERROR: no input' ] ||
        show=$out fail "an abort has lost output"
done

echo "- a reader that does not read delays neither snapshots nor a relaunch; one that is gone loses nothing"
fresh
mkfifo "$room/pipe"
command=(-n 2 --interval off -- "$program" lines=5000 gate=1 lines=10)
"${as_user[@]}" "$cairn" run --transparent --dir "$dir" "${command[@]}" >"$room/pipe" 2>"$err" </dev/null &
pid=$!
started+=("$pid")
exec {reader}<"$room/pipe"
at_gate 1
take_snapshot
kill_program 1
await_text "$err" 'restarted from snapshot'
kill -STOP "$pid" # so that the pipe is empty when it is closed
await "cairn run to be suspended" grep -q '^State:.T' "/proc/$pid/status"
dd iflag=nonblock bs=1M status=none <&"$reader" >"$joined" 2>/dev/null
exec {reader}<&-
kill -CONT "$pid"
finish
expect_code 74 "a reader that is gone"
expect_text "$err" 'standard output: Broken pipe' "a reader that is gone"
touch "$work/1"
"${as_user[@]}" "$cairn" run --transparent --new-lines --dir "$dir" "${command[@]}" 2>"$err" </dev/null |
    cat >>"$joined"
code=${PIPESTATUS[0]}
expect_code 0 "the run after a reader that is gone"
expect_rank_lines "$joined" 2 5010 "a reader that is gone"

echo "- input keeps its position; a resumed run needs the same input or none"
fresh
seq -f %200g 6000 >"$room/input" # more than a pipe holds
command=(-n 2 --spares 1 --interval off -- "$program" copy=1000 gate=1 copy=1000 gate=2 copy=9000)
input=$room/input begin_transparent "${command[@]}"
at_gate 1
take_snapshot
touch "$work/1"
at_gate 2
kill_program 0
at_gate 2 2
stop_by USR2
seq 5 >"$room/other"
input=$room/other run_transparent "${command[@]}"
expect_code 2 "other input"
expect_text "$err" 'started with different standard input' "other input"
echo damage >>"$(echo "$dir"/transparent/*/input)"
run_transparent "${command[@]}"
expect_code 66 "a damaged copy of the input"
expect_text "$err" '/input, the copy .* is missing or damaged' "a damaged copy of the input"
input=<(cat "$room/input") begin_transparent "${command[@]}" # as after a pipe of an earlier release
await_text "$err" 'restarted from snapshot'
stop_by USR2
touch "$work/2"
run_transparent "${command[@]}"
expect_code 0 "a resumed run without input"
cmp -s "$out" "$room/input" || fail "the program has not read its input once"

if small_disk 4M; then
    echo "- a full DIR"
    fresh
    give "$room/small"
    # Without a reserve, the copy of the output does not give way.
    CAIRN_DISK_RESERVE=0 dir=$room/small/run run_transparent -n 1 --interval off -- "$program" binary=5000000
    expect_code 73 "a full DIR"
    expect_text "$err" 'output/rank-000000.*No space left on device' "a full DIR"
fi
expect_none_left "the end"
report
