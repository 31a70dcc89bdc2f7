#!/usr/bin/env bash
# The disk fails and drops what was not synced, but its host stays up. It comes back as the same
# device, and then as another one. The resume is exact, and a user's change is still refused.
# timeout: 300
# covers: src/transparent/journal src/foundation/os
# shellcheck source=tests/sites/disk.sh
. "$(dirname "$0")/disk.sh"

cat >"$room/job" <<'JOB'
exec 3>>lines
for i in $(seq 60); do
    echo $i >&3
    [ $((i % 10)) != 0 ] || { echo $i >state.new && mv state.new state; }
    [ ! -e "$1/$i" ] || echo "gate $i" >&2
    while [ -e "$1/$i" ]; do sleep 0.05; done
done
JOB
job=("$cairn" run -n 1 --dir D --interval off --transparent -- sh "$room/job" "$room")

await_gate_on_host() {
    until_true 60 grep -q "^gate $1" "$err" || give_up "no gate $1"
}

# cut_after SNAPSHOT CUT: the numbers of two gates.
cut_after() {
    touch "$room/$1" "$room/$2"
    boot "${job[@]}"
    await_gate_on_host "$1"
    timeout "$patience" "$cairn" snapshot "$mnt/D" >/dev/null || give_up "no snapshot"
    rm "$room/$1"
    await_gate_on_host "$2"
    sync "$mnt"/D/transparent/*/journal/segment-* # the kernel may write any file back first
    storage_cut
    rm "$room/$2"
}

new_disk ext4 100M
cut_after 5 25
cut_after 30 45

# The old device stays attached to another file meanwhile.
device=$(findmnt --noheadings --output SOURCE "$mnt")
before=$(stat --format %d "$mnt")
detach
truncate -s 1M "$room/platter/other"
mkfs.ext4 -q "$room/platter/other" 2>/dev/null
mkdir "$room/other"
mount -o "loop=$device" "$room/platter/other" "$room/other" 2>/dev/null
attach
umount "$room/other" 2>/dev/null
[ "$(stat --format %d "$mnt")" != "$before" ] || left_out "another device: the disk has kept its number"

cp -p "$mnt/lines" "$room/lines"
printf X | dd of="$mnt/lines" conv=notrunc status=none
touch -d '+5 min' "$mnt/lines"
on_host "${job[@]}"
expect_code 66 "a later change"
expect_text "$err" 'lines has other contents' "a later change"
cp -p "$room/lines" "$mnt/lines"

on_host "${job[@]}"
expect_code 0 "the resume"
seq 60 | cmp -s - "$mnt/lines" || fail "the lines differ"
[ "$(cd "$mnt" && echo state* lines* && cat state)" = $'state lines\n60' ] || fail "the other files differ"
report
