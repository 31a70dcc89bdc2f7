#!/usr/bin/env bash
# XFS and Lustre link no file into a directory of another quota project. A rollback still brings back
# a removed file that is older than its directory's project, and that the job has open.
# covers: src/transparent/journal/core/apply.c
# shellcheck source=tests/sites/disk.sh
. "$(dirname "$0")/disk.sh"
needs_commands xfs_io

cat >"$room/job" <<'JOB'
gate() {
    [ ! -e "$gates/$1" ] || echo "gate $1" >&2
    while [ -e "$gates/$1" ]; do sleep 0.05; done
}
gates=$1
exec 3>>project/old
gate 1
echo new >&3
cat project/old >result && rm project/old
gate 2
JOB
job=("$cairn" run -n 1 --dir D --interval off --restarts 0 --transparent -- sh "$room/job" "$room")

kill_after_removal() {
    await_gate 2
    kill -KILL "$pid"
    finish 2>/dev/null
}

new_disk xfs 320M && cd "$mnt" || exit
mkdir project
echo old >project/old
xfs_io -c 'chproj 7' -c 'chattr +P' project || give_up "the directory gets no project"
! ln project/old project/link 2>/dev/null || give_up "XFS links a file of another project"

touch "$room"/{1,2}
begin "${job[@]}"
await_gate 1
timeout "$patience" "$cairn" snapshot D >/dev/null || give_up "no snapshot"
rm "$room/1"
kill_after_removal

# The second rollback meets the copy that the first has made.
begin "${job[@]}"
kill_after_removal
rm "$room/2"
run "${job[@]}"
expect_code 0 "the resume"
[ "$(xargs <result)" = 'old new' ] || fail "the file has not come back as it was"
[ -z "$(ls -A project)" ] || fail "the directory is not empty"
report
