#!/bin/bash
# wide
# timeout: 300
# covers: src/transparent src/rank/recovery src/command/supervisor/restart
# Failures under --transparent at the worst moments: during a snapshot, during a recovery, during
# the undo; frozen processes; a spare that is unfit; a full DIR; a snapshot of another layout.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
make_reference 3
gate_library=$(reachable "$tools/preload_gate.so")

# begin_with_gate PATTERN OPTION...: after shut_gate, a companion that opens such a file waits
# there.
begin_with_gate() {
    GATE=$room/gate GATE_AT=$1 LD_PRELOAD=$gate_library begin_transparent "${@:2}"
}

shut_gate() {
    : >"$room/gate"
}

# has_open RANK PATTERN: its companion has.
has_open() {
    local companion
    companion=$(companion_of "$1") && inspect find "/proc/$companion/fd" -lname "$2" | grep -q .
}

afresh "during a snapshot, with 16 MiB a rank"
begin_with_gate '*/process-000001.h5.tmp' -n 3 --spares 1 --interval off -- "${steps[@]}" all@0:memory=16
reach 1 && take_snapshot
reach 2 && shut_gate && kill -USR1 "$pid"
await "the writer of rank 1" has_open 1 '*/process-000001.h5.tmp'
reach 3 && kill_program 1 && await_recoveries 1
open_gate
expect_text "$notes" 'recovered in place .* from snapshot 1,' "$what"
reach 4 && take_snapshot
expect_completion

afresh "during a recovery, and during the undo"
begin_with_gate '*/log.2' -n 3 --spares 3 --interval off -- "${steps[@]}"
reach 1 && take_snapshot
reach 3 && shut_gate && kill_program 1
await "the undo" has_open 0 '*/log.2'
must_kill "$(companion_of 0)" && await_recoveries 2
await "the second undo" has_open 0 '*/log.2'
must_kill "$(companion_of 2)"
open_gate
await_recoveries 3
expect_completion
expect_count "$notes" '; restart ' 0

afresh "the whole job during the undo"
command=(-n 3 --interval off -- "${steps[@]}")
begin_with_gate '*/log.2' "${command[@]}"
reach 1 && take_snapshot
reach 3 && shut_gate && kill_program 1
await "the undo" has_open 0 '*/log.2'
kill_job && collect_output && open_gate
begin_with_gate '*/log.2' "${command[@]}"
expect_completion

afresh "a frozen companion with its tree, and a frozen program"
begin_transparent -n 3 --spares 2 --interval off -- "${steps[@]}"
reach 1 && take_snapshot && reach 2
mapfile -t frozen < <(companion_of 1 && keeper_of 1 && processes_of 1)
kill -STOP "${frozen[@]}" && await_recoveries 1
reach 3
for id in "${frozen[@]}"; do
    is_dead "$id" || fail "$what: process id $id has outlived its replacement"
done
kill -STOP "$(program_of 2)" && await_recoveries 2
expect_text "$notes" 'rank 2: the program is frozen' "$what"
expect_completion

afresh "crashes at different places, on one rank"
begin_transparent -n 1 --spares 3 --interval off -- sh -c 'ulimit -c 0 && exec "$@"' sh "${steps[@]}"
reach 1 && take_snapshot
kill -SEGV "$(program_of 0)" && await_recoveries 1
reach 2 && kill -BUS "$(program_of 0)" && await_recoveries 2
reach 3 && nap $(($(sed 's/.* until //' "$dir"/transparent/*/crash) / 1000 + 1)) # the program gets older
take_snapshot && reach 4 && kill -BUS "$(program_of 0)" && await_recoveries 3
open_gates && finish
expect_code 0 "$what"
expect_count "$notes" 'the program crashed' 3
expect_count "$out" '^phase' "$phases"

afresh "a temporary obstacle that lasts: a child outlives its script"
# shellcheck disable=SC2016 # for the inner shell
begin_transparent -n 2 --interval 0.5 -- sh -c '(until [ -e "$1" ]; do sleep 0.2; done) &' sh "$gates/1"
await_text "$err" '^cairn: warning: rank [01] cannot be saved: the program has ended, but a process'
open_gates && finish
expect_code 0 "$what"
expect_count "$err" 'cannot be saved' 1

afresh "MPI_Abort with 0"
open_gates
run_transparent -n 3 --spares 1 -- "${steps[@]}" 2@2:abort=0
expect_code 0 "$what"
expect_count "$notes" '; restart |recovered' 0
expect_count "$out" '^phase' 2
expect_count "$err" 'rank 2 called MPI_Abort with error code 0' 1

afresh "MPI_Abort with 256"
open_gates
run_transparent -n 1 -- "${steps[@]}" 0@1:abort=256
expect_code 1 "$what"

afresh "a program that is killed at one place, beside spares"
begin_transparent -n 1 --spares 1 --interval off -- "${steps[@]}" 0@1:raise=9
reach 1 && take_snapshot
open_gates && finish
expect_code 69 "$what"
expect_count "$notes" 'the program was killed' 9
expect_count "$err" '^cairn: (run: )?rank 0 was killed .* 10 deaths without a new snapshot' 1

afresh "--kill"
begin_transparent -n 3 --interval 0.2 --kill 1@1 -- "${steps[@]}"
reach 2 && await_recoveries 1
expect_completion

afresh "a spare that cannot restore its rank"
truncate -s 17M "$room/input" && chmod 644 "$room/input" # too large for a copy
command=(-n 3 --spares 1 --interval off -- "${steps[@]}" "1@0:open=$room/input")
begin_transparent "${command[@]}"
reach 1 && take_snapshot && reach 2
mv "$room/input" "$room/hidden"
kill_program 1 && finish && collect_output
expect_code 66 "$what"
expect_count "$notes" '^cairn: the spare cannot restore rank 1: .*input' 1
expect_count "$notes" '; restart ' 1
expect_count "$err" '^cairn: (run: )?snapshot 1 cannot be resumed \(rank 1 on ' 1
mv "$room/hidden" "$room/input"

what="a snapshot of another layout"
mkdir -p "$room/other/bin" && cp "$cairn" "$room/other/bin/" && cp -R "$build/libexec" "$room/other/"
cp "$tools/mutant_companion" "$room/other/libexec/cairn/cairn-companion" && chmod -R a+rX "$room/other"
own=$cairn cairn=$room/other/bin/cairn
run_transparent "${command[@]}"
cairn=$own
expect_code 66 "$what"
expect_count "$err" '^cairn: .*another release of Cairn' 1
expect_count "$notes" '; restart ' 0

what="damage in the only snapshot"
part=$dir/snapshots/000001/process-000002.h5
cp -p "$part" "$room/part" && printf x | dd of="$part" bs=1 seek=9000 conv=notrunc status=none
run_transparent "${command[@]}"
expect_code 66 "$what"
expect_count "$err" 'no snapshot of 1 can be used' 1
expect_count "$notes" '; restart |beginning' 0
cp -p "$room/part" "$part"

what="resumed after the refusals"
begin_transparent "${command[@]}"
expect_completion

afresh "--start-over"
begin_transparent "${command[@]}"
reach 1 && take_snapshot && reach 2 && kill_job
rm "$work"/*
begin_transparent --start-over "${command[@]}"
expect_completion
expect_no_text "$err" 'restarted from' "$what"

small_disk 160m || report
afresh "a full DIR"
give "$room/small" && dir=$room/small/run
begin_transparent -n 3 --spares 1 --interval off -- "${steps[@]}"
reach 1 && take_snapshot && reach 2
cat /dev/zero >"$room/small/ballast" 2>/dev/null
kill -USR1 "$pid" && await_text "$err" 'space'
rm "$room/small/ballast"
reach 3 && take_snapshot
reach 4 && kill_program 1 && await_recoveries 1
expect_completion
[ "$(grep 'the journal' "$err" | sort | uniq -d)" = "" ] || fail "$what: a warning is repeated"

afresh "output that does not fit into DIR"
dir=$room/small/output
# shellcheck disable=SC2016 # for the inner shell
command=(-n 1 --interval off --
    sh -c 'echo "phase 1:"; until [ -e "$1" ]; do sleep 0.1; done; seq 100000' sh "$gates/1")
begin_transparent "${command[@]}"
reach 1 && take_snapshot
cat /dev/zero >"$room/small/ballast" 2>/dev/null
open_gates && finish && collect_output
expect_code 73 "$what"
expect_count "$err" 'the output of rank 0 cannot be stored' 1
rm "$room/small/ballast"
run_transparent "${command[@]}" && collect_output
expect_code 0 "$what"
{ echo "phase 1:" && seq 100000; } | cmp - "$room/shown" || fail "$what: the output differs"
report
