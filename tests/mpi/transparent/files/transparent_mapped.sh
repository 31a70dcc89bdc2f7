#!/bin/bash
# Files that are mapped shared and writable roll back, in place and after the job was killed and
# /dev/shm was cleaned. A writer outside the job, an edit after a stop, and a hard link that a
# restore would not find are refused.
# shellcheck disable=SC2016 # the scripts are for inner shells
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

shm=cairn-mapped-$$
steps=("$(reachable "$tools/plain_mapped")" "$gates" "$phases" "/$shm")
command=(-n 2 --spares 1 --interval off -- "${steps[@]}")

clean_up_more() {
    left_over | grep -vx "$$" | xargs -r kill -KILL 2>/dev/null
    rm -f "/dev/shm/$shm" "/dev/shm/sem.$shm"
}

make_reference 2

afresh "a death in place, a writer outside, and a killed job"
begin_transparent "${command[@]}"
reach 1 && take_snapshot
reach 2 && kill_program 1 && await_recoveries 1
reach 3
"${as_user[@]}" bash -c 'exec 3>>common && : >"$HOME/opened" && exec tail -f /dev/null' &
outsider=$!
await "the writer outside" test -e "$room/home/opened"
kill -USR1 "$pid"
await_text "$err" "/common, which .* \(process $outsider\) outside the job may write to"
kill "$outsider" && wait "$outsider"
take_snapshot
reach 5 && kill_job
collect_output
rm "/dev/shm/$shm" "/dev/shm/sem.$shm"
begin_transparent "${command[@]}"
reach 6 && kill_program 0 && await_recoveries 1
expect_completion

afresh "an edit of a mapped file after a stop"
begin_transparent "${command[@]}"
reach 1 && run "$cairn" stop "$dir"
finish
printf edited | dd of="$work/guarded.0.0" conv=notrunc status=none
run_transparent "${command[@]}"
expect_code 66 "$what"
expect_text "$err" "/guarded.0.0 was modified by something other than the job" "$what"

afresh "a hard link in another directory"
begin_transparent -n 1 --interval off -- bash -c 'mkdir d; exec 3>file; ln file d/link; rm file
    echo "phase 1:"; until [ -e "$1/1" ]; do sleep 0.02; done; rm d/link
    echo "phase 2:"; until [ -e "$1/2" ]; do sleep 0.02; done' bash "$gates"
reach 1 && kill -USR1 "$pid"
await_text "$err" "/file \(deleted\), which still has a hard link in another directory"
reach 2 && take_snapshot
open_gates && finish
expect_code 0 "$what"
report
