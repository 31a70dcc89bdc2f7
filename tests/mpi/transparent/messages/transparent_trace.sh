#!/usr/bin/env bash
# timeout: 240
# --trace and --costs have the messages of an unmodified program, on each way that they take. Across
# a kill and a resume, `cairn trace check` finds the clock condition kept and the cuts consistent.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
program=$(reachable "$tools/plain_watched")
front=("${as_user[@]}" "$cairn" --dir "$dir" "${long_grace[@]}")
mpirun=(mpirun --oversubscribe -n)

check_trace() {
    run "${as_user[@]}" "$cairn" trace check "$dir"
    expect_code 0 "$1: the check"
    expect_text "$out" '^messages: [0-9]{3,} received, 0 on their way$' "$1"
}

for way in lanes fabric companions; do
    echo "- $way"
    fresh
    line=("${front[@]}" --trace --interval off "${mpirun[@]}" 3 "$program" traffic)
    by_way "$way" begin "${line[@]}"
    await_text "$out" '^paused$'
    take_snapshot
    touch "$work/more"
    take_snapshot
    life=$(next_life)
    kill_program 1
    await "the relaunch" has_computed "$life"
    take_snapshot
    kill -TERM "$pid"
    finish
    expect_code 85 "$way: the stop"
    ! has_fabric || expect_no_text "$err" "$fallback" "$way"
    touch "$work/go"
    by_way "$way" run "${line[@]}"
    expect_code 0 "$way: the resume"
    check_trace "$way"
    expect_text "$out" '^snapshots: 4 cuts, crossed by [1-9]' "$way"

    # The program calls MPI_Allreduce once a round, and sends rank 1 only a few messages in each,
    # however many pieces they take.
    run "${as_user[@]}" "$cairn" trace list --process 0 "$dir"
    rounds=$(grep -c MPI_Allreduce "$out")
    sends=$(grep -Ec 'sends message .*to 1' "$out")
    ((rounds > 50 && sends >= 2 * rounds && sends <= 3 * rounds + 10)) || fail "$way: $sends sends in $rounds rounds"
    expect_text "$out" 'channel' "$way: the messages that cross a cut"
done
run "${as_user[@]}" "$cairn" trace draw -o trace.html "$dir"
expect_code 0 "drawing"

what="a script, whose program is faster than its trace is written"
echo "- $what"
fresh
printf '#!/bin/sh\n%s 2 %s burst\n' "${mpirun[*]}" "$program" >"$work/job.sh"
chmod +x "$work/job.sh"
run "${front[@]}" --trace --costs ./job.sh
expect_code 0 "$what"
expect_text "$err" ' 4000[0-9] messages of .*, 312.5 KiB in all' "$what"
expect_no_text "$err" ' 0 messages' "$what"
check_trace "$what"
expect_text "$out" '^messages: 4000[0-9] received' "$what"

what="a log says that the trace lacks a rank's second program"
echo "- $what"
fresh
run "${front[@]}" --trace "${mpirun[@]}" 2 sh -c "$program burst && $program burst"
expect_code 0 "$what"
expect_text "$err" 'warning: --trace records only the first MPI program' "$what"
report
