#!/bin/bash
# Writes that pass the journal's filter roll back like all others: after their descriptors have
# changed in any way, at cuts and kills at any moment, and on a full disk. The user's changes to
# their files are noticed, even if the job was killed while it wrote.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

writes=("$(reachable "$tools/plain_writes")" "$gates")

afresh "under mpirun"
open_gates
run "${as_user[@]}" mpirun "${raw[@]}" -n 1 "${writes[@]}" changes
[ "$code" -eq 0 ] || give_up "plain mpirun has failed with status $code"
cp -R "$work" "$room/reference"

afresh "descriptors that change"
command=(-n 1 --interval off -- "${writes[@]}" changes)
begin_transparent "${command[@]}"
reach 1 && take_snapshot
reach 2 && kill_job
cp "$err" "$room/first.err"
begin_transparent "${command[@]}"
open_gates && finish
expect_code 0 "$what"
diff -rq "$room/reference" "$work" || fail "$what: the files differ"
if [ "$(uname -r | cut -d. -f1)" -ge 6 ] && grep 'through the listener' "$room/first.err" "$err"; then
    fail "$what: writes do not pass the filter"
fi

afresh "cuts and kills at any moment"
command=(-n 2 --interval 0.1 --restarts 9 -- "${writes[@]}" storm)
begin_transparent "${command[@]}"
reach 1
for ((round = 1; round <= ${ROUNDS:-2}; round++)); do
    await_snapshot && await_snapshot && kill_program $((round % 2)) && await_recoveries 1
    await_snapshot && await_snapshot && kill_job
    ! grep -i 'warning' "$err" || fail "$what: a warning"
    begin_transparent "${command[@]}"
done
await_snapshot && open_gates && finish
expect_code 0 "$what"
for file in "$work"/numbers-{0,1}-{0,1}; do
    lines=$(wc -l <"$file")
    seq 0 $((lines - 1)) | cmp -s - "$file" || fail "$what: ${file##*/} has wrong lines"
    sed -n "s/^${file##*/} //p" "$work/shared" | cmp -s - <(seq 0 $((lines / 100 - 1))) ||
        fail "$what: the shared file has wrong lines of ${file##*/}"
done

write_call=$(call_number write)
# The program's next write waits for the listener.
has_stopped_writing() {
    inspect grep -q "^$write_call 0x" "/proc/$1/syscall" && inspect grep -q seccomp "/proc/$1/wchan"
}

# Changes the last line but one of the log, tries to resume, and takes the change back.
expect_edit_refused() {
    cp -p "$work/log" "$room/log"
    printf X | dd of="$work/log" bs=1 seek=$(($(stat -c %s "$work/log") - 20)) conv=notrunc status=none
    cp "$work/log" "$room/changed"
    : >"$gates/2" # so that the program ends if it is wrongly resumed
    run_transparent "${command[@]}"
    rm "$gates/2"
    expect_code 66 "$what"
    expect_text "$err" "/log has other contents than the job left" "$what"
    cmp "$room/changed" "$work/log" || fail "$what: the refused resume has changed the file"
    cp -p "$room/log" "$work/log"
}

afresh "the user changes a file after a kill in the middle of a write"
command=(-n 1 --interval off -- "${writes[@]}" log)
begin_transparent "${command[@]}"
reach 1 && take_snapshot
program=$(program_of 0)
touch "$gates"/{0,1}
await "the stop in a write" grep -q '^State:.T' "/proc/$program/status"
kill_job
rm "$gates/0"
expect_edit_refused

afresh "the user changes a file that was being written"
begin_transparent "${command[@]}"
reach 1 && take_snapshot
reach 2 && kill_job
expect_edit_refused

what="a frozen companion admits no writes"
begin_transparent "${command[@]}"
await "the rollback" test "$work/log" -nt "$room/log"
# The keeper is frozen too. It would pause the program soon, and so hide where that waits.
program=$(program_of 0) frozen=("$(keeper_of 0)" "$(companion_of 0)")
kill -STOP "${frozen[@]}"
if [ "$(inspect cat "/proc/$program/wchan" 2>/dev/null)" != "" ] &&
    inspect cat "/proc/$program/syscall" >/dev/null 2>&1; then
    await "the end of the writes" has_stopped_writing "$program"
fi
kill -CONT "${frozen[@]}"
open_gates && finish
expect_code 0 "$what"
expect_count "$work/log" X 0

if small_disk 8m; then
    give "$room/small" && dir=$room/small/run
    for mode in fill raw-fill; do
        afresh "a write that fails on a full disk ends the run: $mode"
        rm -rf "$dir" "$room/small/file"
        begin_transparent -n 1 --interval off -- "${writes[@]}" "$mode" "$room/small/file"
        open_gates && finish
        expect_code 73 "$what"
        expect_text "$err" '/file.*No space left' "$what"
    done
fi
expect_none_left "$what"
report
