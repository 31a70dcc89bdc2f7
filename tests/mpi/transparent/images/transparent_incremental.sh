#!/usr/bin/env bash
# timeout: 120
# wide
# covers: src/transparent/image src/rank/snapshot src/protocols/snapshot
# --transparent with --incremental and --files host: later snapshots write a fraction of the process
# images, all files are private, and the run resumes from them after the older snapshots are pruned.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

gates=$room/gates
steps=("$(reachable "$tools/plain_steps")" "$gates" 4 all@0:memory=16)
umask 022

# size NAME: that field of the newest snapshot.
size() {
    "$cairn" list --quick --json "$dir" | grep -oE "\"$1\": ?[0-9]+" | head -n 1 | grep -oE '[0-9]+$'
}

mkdir "$gates" && touch "$gates"/{1,2,3,4}
run_transparent -n 2 --interval off -- "${steps[@]}"
expect_code 0 "undisturbed"
cp -r "$work" "$room/undisturbed" && cp "$out" "$room/undisturbed.out"

fresh && rm "$gates"/*
begin_transparent -n 2 --interval off --keep 1 --files host --incremental -- "${steps[@]}"
await_text "$out" '^phase 1:'
take_snapshot
whole=$(size bytes)
touch "$gates/1"
await_text "$out" '^phase 2:'
take_snapshot
written=$(($(size bytes) - $(size linked_bytes)))
((written > 0 && written <= whole / 10)) || fail "the second snapshot has written $written bytes, the first $whole"

must_kill "$(companion_of 1)"
await_recoveries 1
touch "$gates/2"
await_text "$out" '^phase 3:'
"${as_user[@]}" "$cairn" stop "$dir" >/dev/null 2>&1
finish
expect_code 85 "stopped"
expect_text "$err" 'restarted from snapshot 2 ' "a kill"
written=$(($(size bytes) - $(size linked_bytes)))
((written > 0 && written <= whole / 10)) || fail "after a restart a snapshot has written $written bytes of $whole"
[ -z "$(find "$dir/snapshots" -name '[ho]*.h5' ! -perm 600)" ] || fail "a file with an image is not private"
run "$cairn" verify "$dir"
expect_code 0 "verify"

touch "$gates"/{3,4}
run_transparent -n 2 --interval off -- "${steps[@]}"
expect_code 0 "resumed"
cmp -s "$out" "$room/undisturbed.out" || fail "another output"
diff -r "$room/undisturbed" "$work" || fail "other files"
report
