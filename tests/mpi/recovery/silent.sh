#!/usr/bin/env bash
# timeout: 240
# alone
# Silence of a job is not silence of its process: who computes for long without a call is not lost, on a busy machine
# either; who is killed is, at once; who is stopped is, after a while.
#
#   silent.sh [SECONDS]     of computing (default 3: a silence of more than 2 s is never tolerated)
. "$(dirname "$0")/../common.sh"
seconds=${1:-3}
limit=$((${seconds%.*} * 4 + 60))
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

echo "- computes for $seconds s without a call, 6 processes"
run "$cairn" run --survive -n 6 --interval off --dir "$room/run" -- "$tools/program_compute" 6 "$seconds"
rm -rf "$room/run"
expect_code 0 "computing"
[ "$(grep -c '^compute: process [0-9]*, 0 failures' "$out")" -eq 6 ] || fail "computing: not all came to their end"
expect_no_text "$err" 'lost' "computing"

all_compute() {
    [ "$(grep -c '^compute: process [1-3] begins' "$err")" -eq 3 ] && ranks_show "$room/run" 4 'phase running'
}

for signal in KILL STOP; do
    echo "- SIG$signal to one that computes"
    begin "$cairn" run --survive -n 4 --interval off --dir "$room/run" -- "$tools/program_compute" 4 "$patience" \
        "$room/enough"
    until_true 30 all_compute || fail "SIG$signal: the job does not run"
    begun=$EPOCHREALTIME
    victim=$(rank_pid "$room/run" 2)
    kill -"$signal" "$victim"
    until_true 10 grep -q 'rank 2 is lost' "$err" || fail "SIG$signal: not noticed"
    took=$(awk -v a="$begun" -v b="$EPOCHREALTIME" 'BEGIN { printf "%.2f", b - a }')
    echo "  noticed after $took s"
    kill -CONT "$victim" 2>/dev/null # it ends by itself when it hears that it is lost
    touch "$room/enough"
    finish
    rm -rf "$room/run" "$room/enough"
done

echo "- one that was stopped for too long ends when it goes on"
# These jobs only wait, so they run side by side.
started=()
for pair in 4:0 4:2 2:1; do
    bash "$(dirname "$0")/lost.sh" stopped "${pair%:*}" "${pair#*:}" &
    started+=("$!")
done
for pid in "${started[@]}"; do
    wait "$pid" || fail "stopped"
done
report
