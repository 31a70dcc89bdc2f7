#!/usr/bin/env bash
# timeout: 900
# long
# alone
# covers: src/rank/snapshot src/foundation/os/host
# Real quotas of a user, a group and a project, on XFS in a guest: a snapshot that would exceed one
# is not written, and the message names it.
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"
needs_commands mkfs.xfs xfs_quota
limit=120

# inside UID COMMAND
inside() {
    vm_as a "$1" "$2" >"$room/inside" 2>&1
    code=$? show=$room/inside
}

set_limit() {
    inside 0 "xfs_quota -x -c 'limit $1' /mnt"
    expect_code 0 "limit $1"
}

vm_boot a
inside 0 "load-modules xfs && truncate -s 320M /disk/image && mkfs.xfs -q /disk/image &&
    mount -t xfs -o loop,usrquota,grpquota,prjquota /disk/image /mnt && install -d -o $vm_user /mnt/job &&
    xfs_quota -x -c 'project -s -p /mnt/job 7' /mnt"
[ "$code" -eq 0 ] || give_up "no XFS with quotas"
vm_begin a 'cd /mnt/job && cairn run -n 2 --dir dir --interval off -- site_tight_named 6 0 /tmp/end'
inside "$vm_user" 'until cairn status --json /mnt/job/dir | grep -q computing; do sleep 1; done'

for quota in "user -u $vm_user" "group -g $vm_user" "project -p 7"; do
    read -r what flag id <<<"$quota"
    echo "- the $what's quota"
    set_limit "$flag bhard=11m $id"
    inside "$vm_user" 'cairn snapshot /mnt/job/dir'
    expect_code 73 "$what"
    expect_text "$room/inside" "needs 12.[0-9] MiB, and the $what's quota has [0-9.]+ MiB free" "$what"
    set_limit "$flag bhard=0 $id"
done

echo "- a soft limit within its grace period"
set_limit "-u bsoft=1m bhard=20m $vm_user"
inside "$vm_user" 'cairn snapshot /mnt/job/dir && touch /tmp/end'
expect_code 0 "a soft limit"
[ "$code" -eq 0 ] || report
finish
show=$err expect_code 0 "the job"
show=$err expect_text "$out" '^whole' "the job"
report
