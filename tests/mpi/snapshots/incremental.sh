#!/usr/bin/env bash
# timeout: 120
# --incremental: a snapshot writes little more than has changed, and its directory is complete by itself.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=blocks.bash
. "$(dirname "$0")/blocks.bash"

blocks=(2000 1024 5 6)
whole=$((2000 * 1024 * 8))
make_reference

# expect_small NUMBER FILE...: the snapshot has written 5 to 10 % of the state, in these files.
expect_small() {
    local bytes
    bytes=$(cd "$(snapshot "$1")" && stat -c %s "${@:2}" snapshot.h5 | awk '{ sum += $1 } END { print sum + 0 }')
    ((bytes >= whole / 20 && bytes <= whole / 10)) || fail "$files: snapshot $1 has written $bytes bytes of $whole"
}

for files in rank host; do
    echo "- --files $files"
    options=(--files "$files" --incremental --keep 1)
    own=(process-00000{0,1}.h5)
    [ "$files" = rank ] || own=(host-000000.h5)
    rm -rf "$dir"
    until_step 3 2 "${options[@]}"
    expect_small 3 "${own[@]}"
    run "$cairn" list --json "$dir"
    bytes=$(field bytes) linked=$(field linked_bytes)
    ((bytes >= whole && bytes - linked >= whole / 20 && bytes - linked <= whole / 10)) ||
        fail "$files: list has $bytes bytes, $linked of them linked"
    run "$cairn" list "$dir"
    expect_text "$out" '^snapshot 000003 wrote .* and links ' "$files: list"

    # The first snapshot after a restart is based on the one that was loaded.
    until_step 4 2 "${options[@]}"
    expect_text "$err" 'restarted from snapshot 3 ' "$files"
    expect_small 4 "${own[@]}"

    # Its directory alone, without hard links and without the log.
    mv "$dir" "$room/old" && mkdir -p "$dir/snapshots"
    cp "$room/old/run.json" "$dir" && cp -r "$room/old/snapshots/000004" "$dir/snapshots" && rm -rf "$room/old"
    expect_array "$(snapshot 4)" 4
    run "$cairn" verify "$dir"
    expect_code 0 "$files: a copy"
    expect_text "$out" 'of which earlier snapshots wrote' "$files: verify"
    rm -rf "$room/copy" && cp -r "$dir" "$room/copy"
    on 3 "${options[@]}"
    expect_answer "$files: a copy, on another number of ranks" 4
    [ "$(cd "$dir/snapshots" && echo *)" = 000006 ] || fail "$files: not pruned"
done

echo "- a new run from the last snapshot of a finished one"
blocks[3]=7
on 3 "${options[@]}" --from-finished
expect_code 0 "--from-finished"
expect_small 7 "${own[@]}"
blocks[3]=6

echo "- damage during a run is not inherited for long"
rm -rf "$dir"
begin_gated '*/snapshots/000002/*' "$cairn" run --dir "$dir" -n 1 --interval off --incremental -- \
    "$tools/program_blocks" 400 1024 1 10
until_true 20 has_committed "$dir" || give_up "no snapshot"
flip "$(snapshot 1)/process-000000.h5"
open_gate
finish
expect_code 0 "damage during a run"
expect_text "$err" 'unchanged blocks were written again: .* checksum does not match' "damage during a run"
run "$cairn" verify "$dir" 10
expect_code 0 "damage during a run"

echo "- a snapshot outside a run directory"
cp -r "$(snapshot 10)" "$room/000010"
run "$cairn" show "$room/000010"
expect_code 1 "outside"
expect_text "$err" 'move it into a directory named snapshots' "outside"

echo "- damage in a linked file"
rm -rf "$dir" && mv "$room/copy" "$dir"
older=$(find "$(snapshot 4)" -name 'older-*' -size +8M)
flip "$older"
run "$cairn" verify "$dir"
expect_code 65 "damaged"
expect_text "$out" "damaged: .*${older##*/}" "damaged"
on 2 "${options[@]}"
expect_code 66 "damaged"
expect_text "$err" "snapshot 4 not used: .*${older##*/}" "damaged"
rm "$older"
run "$cairn" list --quick "$dir"
expect_text "$out" "no: .*${older##*/}" "missing"
report
