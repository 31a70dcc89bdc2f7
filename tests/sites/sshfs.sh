#!/usr/bin/env bash
# Each mount of sshfs has its own inode numbers. A job that has moved, linked and removed files is
# killed on one host, and resumed on another. A user's changes are still refused.
# timeout: 300
# covers: src/transparent/journal src/transparent/view src/foundation/os/host
# shellcheck source=clients_common.sh
. "$(dirname "$0")/clients_common.sh"

cat >"$room/job" <<'JOB'
set -e
gate() {
    [ ! -e "$gates/$1" ] || echo "gate $1" >&2
    while [ -e "$gates/$1" ]; do sleep 0.05; done
}
gates=$1
mkdir -p out/phase/inner
cd out
for name in state old linked phase/part phase/inner/part; do echo "$name" >"$name"; done
exec 3>>lines
echo one >&3
gate 1
echo two >&3
cat state old >state.new && mv state state.old && mv state.new state
rm old && ln linked old
mv phase done && echo more >>done/inner/part
mkdir phase && cat done/inner/part >phase/part
gate 2
echo three >&3
JOB
start_hosts sshfs
cwd=$mnt
store=$room/store
job=("$cairn" run -n 1 --dir D --interval off --restarts 0 --transparent -- sh "$room/job" "$room")

# refuses FILE PATTERN: the user overwrites the beginning of a file.
refuses() {
    cp -p "$store/out/$1" "$room/saved"
    on a sh -c "echo mine, and longer 1<>out/$1"
    run "${via[@]}" "${job[@]}"
    expect_code 66 "a change of $1"
    expect_text "$err" "out/$1 $2" "a change of $1"
    on a cp -p "$room/saved" "out/$1"
}

mkdir "$room/plain"
env -C "$room/plain" sh "$room/job" "$room"
touch "$room/1" "$room/2"
go_via a
begin "${via[@]}" "${job[@]}"
await_gate 1
on b ls D/snapshots # which its client then remembers
on a timeout "$patience" "$cairn" snapshot D >/dev/null || give_up "no snapshot"
on b "$cairn" verify D 2>&1 | grep -q '^000001 *whole' || fail "the other host does not find the snapshot"
rm "$room/1"
await_gate 2
on a sh -c "kill -KILL $(on a "$top/tests/heartbeats" D 0 | sed -n 's/.* pid \([0-9]*\) .*/\1/p')"
finish
rm "$room/2"

# On the first host: soon after its last write, another one would put the change down to a crash.
refuses lines 'has other contents'
refuses state.old 'was created or replaced'

go_via b
run "${via[@]}" "${job[@]}"
expect_code 0 "the resume on another host"
diff -r "$room/plain/out" "$store/out" >"$room/difference" || show=$room/difference fail "the files differ"
report
