#!/usr/bin/env bash
# timeout: 240
# Deadlocks of unmodified programs: --watch ends them, `cairn status` shows them, and a job that is
# only slow is left alone. Also --wait-timeout.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
program=$(reachable "$tools/plain_watched")
front=("${as_user[@]}" "$cairn" --dir "$dir" "${long_grace[@]}")
mpirun=(mpirun --oversubscribe -n)

# Prints how often the supervisor has asked the ranks, and found no deadlock.
count_inquiries() {
    grep -rhs 'stalled, and 0 are deadlocked' "$dir/log" | wc -l
}

has_inquired() {
    [ "$(count_inquiries)" -ge "$1" ]
}

status_has() {
    "${as_user[@]}" "$cairn" status "${@:2}" "$dir" | grep -Eq -- "$1"
}

what="a slow rank, snapshots and a kill, and then a deadlock"
echo "- $what"
CAIRN_LOG=launch begin "${front[@]}" --watch deadlock --interval 0.5 "${mpirun[@]}" 3 "$program" slow
await "an inquiry" has_inquired 1
await_snapshot
status_has '"deadlock": null' --json || fail "$what: status sees a deadlock"
kill_program 1
await "an inquiry after the kill" has_inquired $(($(count_inquiries) + 1))
touch "$work/go"
finish
expect_code 86 "$what"
expect_text "$out" '^released$' "$what"
expect_text "$err" 'waits in MPI_Recv for tag 2 from rank r\+1 .*plain_watched' "$what"
status_has 'reason +deadlock' || fail "$what: status does not give the reason"

what="without --watch, status tells of the deadlock of a script's program"
echo "- $what"
fresh
touch "$work/go"
printf '#!/bin/sh\n%s 2 %s slow\necho afterwards\n' "${mpirun[*]}" "$program" >"$work/job.sh"
chmod +x "$work/job.sh"
by_way fabric begin "${front[@]}" ./job.sh
await "the deadlock in the status" status_has '^  DEADLOCK +[01] waits for a message from [01]'
status_has '^  "phase": "deadlocked"' --json || fail "$what: the JSON lacks the phase"
status_has '"deadlock": "[01] waits' --json || fail "$what: the JSON lacks the deadlock"
await_text "$err" 'deadlock: .* left running'
kill -TERM "$pid"
finish
expect_code 85 "$what"
status_has '"deadlock": null' --json || fail "$what: a stopped run is deadlocked"

what="the resumed script ends with --watch"
echo "- $what"
by_way companions run "${front[@]}" --watch deadlock ./job.sh
expect_code 86 "$what"
expect_text "$err" 'waits in MPI_Recv' "$what"
expect_no_text "$out" afterwards "$what"

what=--wait-timeout
echo "- $what"
fresh
run "${front[@]}" --wait-timeout 0.5 "${mpirun[@]}" 2 "$program" slow
expect_code 1 "$what"
expect_text "$err" 'rank 1 has waited in MPI_Recv for more than 0.5 s' "$what"
expect_none_left "the end"
report
