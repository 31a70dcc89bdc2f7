#!/usr/bin/env bash
# wide
# covers: src/transparent/undo_files src/transparent/journal
# What --undo-files refuses or warns of, another number of ranks, and a full disk.
in_memory=yes
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"
writer=("$tools/layer_writer" 60)

echo "- refusals"
enter refused
for option in --survive --spares=1; do
    undoing --undo-files "$option" -- "${writer[@]}"
    expect_code 2 "$option"
    expect_text "$err" "${option%=*} does not work with --undo-files" "$option"
done
undoing --undo-files -- "$tools/plain_ring"
expect_code 2 "an unmodified program"
undoing --interval 0 -- "$tools/layer_writer" 20 hdf5
expect_text "$err" "not taken: .*h5 is an open HDF5" "an open HDF5 file"
enter lazy
undoing --kill 1@50% -- "${writer[@]}" lazy
expect_code 3 "a file that is opened in the first step"
expect_text "$err" "warning: rank . has opened .*lazy.[01] after its first safe point" "a warning before the failure"
expect_text "$err" "lazy.[01] open in the snapshot, and has overwritten it" "a file that is opened in the first step"

echo "- a safe point at the end of the step"
reference plain-end 2 "${writer[@]}" end
enter end
undoing --kill 1@50% -- "${writer[@]}" end
expect_restarts 1 "a safe point at the end"
expect_same plain-end "a safe point at the end"
expect_text "$err" "between cairn_restore and its first safe point" "a safe point at the end"

echo "- a failure of the program's own, with DIR as the working directory"
reference plain 2 "${writer[@]}"
enter failed
EVENTS=fail@40, undoing --dir . -- "${writer[@]}"
expect_code 9 "a failure"
expect_text "$out" "failing on purpose" "a failure"
run "$cairn" resume .
expect_code 0 "a resume after a failure"
diff -r "$room/plain" . | grep -v '^Only in [.]:' && fail "a resume after a failure: the files differ"
cmp "$out" "$room/plain.out" || fail "a resume after a failure: the output differs"

echo "- without a seccomp listener"
enter traced
undoing --undo-files --kill 1@50% -- "$tools/plain_no_listener" "${writer[@]}"
expect_restarts 1 "without a listener"
expect_same plain "without a listener"

echo "- an event-style job"
reference plain-events 2 "$tools/program_event_writer"
enter events
undoing --kill 1@50% -- "$tools/program_event_writer"
expect_restarts 1 "an event-style job"
expect_same plain-events "an event-style job"

echo "- another number of ranks"
enter ranks
EVENTS=stop@20, undoing -- "${writer[@]}"
expect_code 85 "a stop"
undoing -n 3 -- "${writer[@]}"
expect_code 0 "three ranks"
expect_text "$err" "rank 2 has .*series.2 open, and did not in the snapshot" "three ranks"
for file in {series,appended,after}.{0,1} backup.0; do
    cmp "$file" "$room/plain/$file" || fail "three ranks: $file"
done
cmp "$PWD.out" "$room/plain.out" || fail "three ranks: the output"

if small_disk 16m; then
    echo "- a full disk"
    reference plain-replaced 2 "${writer[@]}" replaced
    enter full
    EVENTS=stop@20, undoing --dir "$room/small/dir" -- "${writer[@]}" replaced
    head -c 16M /dev/zero >"$room/small/filler" 2>/dev/null
    truncate -s -200K "$room/small/filler"
    undoing --dir "$room/small/dir" -- "${writer[@]}" replaced
    expect_code 73 "a full disk"
    expect_text "$err" "journal.*No space left" "a full disk"
    rm "$room/small/filler"
    undoing --dir "$room/small/dir" -- "${writer[@]}" replaced
    expect_same plain-replaced "after a full disk"
fi
report
