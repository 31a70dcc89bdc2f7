#!/usr/bin/env bash
# timeout: 240
# Snapshots of --transparent in the store: stop, list, show, verify, prune, modes, flipped bits, the
# other levels, copies in memory, and a full disk.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

gates=$room/gates
phases=8
steps=("$(reachable "$tools/plain_steps")" "$gates" "$phases" all@0:memory=2)
umask 022

new_run() {
    what=$1
    echo "- $what"
    fresh && rm -rf "$gates" && mkdir "$gates"
    opened=0
    : >"$room/shown"
    begin_transparent -n 2 "${@:2}" -- "${steps[@]}"
    await_text "$out" '^phase 1:'
}
advance() {
    opened=$((opened + 1)) && : >"$gates/$opened"
    await_text "$out" "^phase $((opened + 1)):"
}
open_all_gates() {
    while [ "$opened" -lt "$phases" ]; do
        opened=$((opened + 1)) && : >"$gates/$opened"
    done
}
end_run() {
    open_all_gates
    finish
    expect_code 0 "$what"
    cp "$out" "$room/shown"
    cmp -s "$room/shown" "$room/undisturbed.out" || fail "$what: another output"
    diff -r "$room/undisturbed" "$work" || fail "$what: other files"
}
# tool SUBCOMMAND ARGUMENT...: as `run`, beside a run or after it.
tool() {
    "${as_user[@]}" "$cairn" "$@" >"$room/tool" 2>&1 </dev/null
    code=$? show=$room/tool
}
stop_and_keep_output() {
    stop_run "$dir"
    cp "$out" "$room/shown"
}
part() {
    printf '%s/snapshots/%06d/process-%06d.h5' "$dir" "$1" "$2"
}
# flip FILE: one bit in its middle.
flip() {
    local at byte
    at=$(($(stat -c %s "$1") / 2))
    byte=$(od -An -tu1 -j "$at" -N 1 "$1")
    printf %b "\\0$(printf %o $((byte ^ 16)))" | dd of="$1" bs=1 seek="$at" conv=notrunc status=none
}
expect_private() {
    [ -n "$(find "$1" -name 'process-*.h5' 2>/dev/null)" ] || fail "$what: no part in $1"
    [ -z "$(find "$1" -name 'process-*.h5*' ! -perm 600 2>/dev/null)" ] || fail "$what: a part in $1 is not private"
}
# The newest snapshot on any level that rank 0 knows to be committed.
known_snapshot() {
    heartbeats "$dir" 0 | sed -n 's/.* attempt \([0-9]*\) .*/\1/p'
}
knows_above() {
    [ "$(known_snapshot)" -gt "$1" ]
}
await_any_snapshot() {
    await "a snapshot" knows_above "$(known_snapshot)"
}

new_run "an undisturbed run" --interval off
open_all_gates
finish
expect_code 0 "$what"
cp -r "$work" "$room/undisturbed" && cp "$out" "$room/undisturbed.out"

new_run "stop, list, show, verify and prune" --interval off --keep 10
for _ in 1 2 3; do
    take_snapshot
    advance
done
stop_and_keep_output
last=$(newest_snapshot)
[ "$last" -ge 4 ] || fail "$what: no last snapshot"
expect_private "$dir"
tool list "$dir"
[ "$(grep -Ec '^.? *0000[0-9]{2} .* yes' "$room/tool")" -eq 4 ] || fail "list"
tool show "$dir"
expect_text "$room/tool" '^  state image: process image, [0-9.]+ MiB, stored in [0-9.]+ [KM]iB$' show
tool show --json "$dir"
expect_text "$room/tool" '"stored_bytes": [1-9]' "show --json"
tool verify "$dir"
expect_code 0 verify
copy=$(find "$dir"/transparent/*/mapped -type f -size +64k | head -n 1)
flip "$copy"
tool verify "$dir"
expect_code 65 "a damaged copy of a mapped file"
expect_text "$room/tool" "${copy##*/}" "a damaged copy of a mapped file"
flip "$copy"
journal=$(echo "$dir"/transparent/*/journal)
mv "$journal" "$room/journal"
tool verify "$dir"
expect_code 65 "a missing journal"
mv "$room/journal" "$journal"
tool prune --keep 3 "$dir"
[ "$(grep -c '^removed' "$room/tool")" -eq 1 ] || fail prune

what="a flipped bit is not restored, and the files go back further"
echo "- $what"
flip "$(part "$last" 1)"
tool verify "$dir"
expect_code 65 "$what"
expect_text "$room/tool" 'damaged: .*process-000001.h5' "$what"
begin_transparent -n 2 --interval off --keep 2 -- "${steps[@]}"
advance
expect_text "$err" "snapshot $last not used" "$what"
expect_text "$notes" 'restarted from snapshot' "$what"

what="the journal reaches back to the oldest snapshot that is kept"
echo "- $what"
for _ in 1 2 3; do
    take_snapshot
    advance
done
stop_and_keep_output
flip "$(part "$(newest_snapshot)" 0)"
begin_transparent -n 2 --interval off -- "${steps[@]}"
end_run
expect_text "$err" 'not used' "$what"

new_run "local snapshots, which are flushed" --local "$room/state/local" --interval shared=off,local=0.2,flush=0.4
await_snapshot
advance
await_any_snapshot
expect_private "$room/state/local"
expect_private "$dir"
advance
kill_program 1
await_recoveries 1
advance
end_run
expect_text "$notes" 'restarted from snapshot' "$what"

for copies in partner xor; do
    new_run "snapshots in memory, copies: $copies" --spares 2 --copies "$copies" --interval shared=off,memory=0.2
    await_any_snapshot
    advance
    kill_program 0
    await_recoveries 1
    advance
    await_any_snapshot
    kill_program 1
    await_recoveries 2
    end_run
    has_lines "$notes" 'recovered in place .*from the memory' 2 || fail "$what: not from memory"
done

if small_disk 64m; then
    dir=$room/small/run
    give "$room/small"
    new_run "a full disk" --interval off
    take_snapshot
    advance
    head -c $(($(df --output=avail -B 1 "$room/small" | tail -n 1) - 100000)) /dev/zero >"$room/small/filler"
    kill -USR1 "$pid"
    await_text "$err" 'not written: .*No space left'
    rm "$room/small/filler"
    advance
    kill_program 0
    await_recoveries 1
    end_run
    expect_text "$notes" 'restarted from snapshot' "$what"
fi
expect_none_left "the end"
report
