#!/usr/bin/env bash
# timeout: 600
# long
# alone
# covers: src/foundation/sealed src/protocols/snapshot
# Writers of parts hold only a few MiB in the page cache, also on XFS, on overlayfs, which ignores
# sync_file_range, and on NFS, which keeps pages until the server has committed them.
# tests/unit/test_part_source.c does the measuring, in TMPDIR.
# shellcheck source=tests/sites/disk.sh
. "$(dirname "$0")/disk.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$top/tests/sites/vm/cluster.sh"

limit=240
program=$build/bin/unit_part_source
vm_files=(bin/unit_part_source)

clean_up_more() {
    vm_end
    clean_up_disk
}

expect_bounded() {
    expect_code 0 "$1"
    echo "- $1: $(grep -o 'the page cache is spared.*' "$out")"
}

new_disk xfs
run env TMPDIR="$mnt" "$program"
expect_bounded XFS

mkdir "$mnt"/{lower,upper,work,merged}
mount -t overlay overlay -o "lowerdir=$mnt/lower,upperdir=$mnt/upper,workdir=$mnt/work" "$mnt/merged" ||
    skip "this kernel has no overlayfs"
run env TMPDIR="$mnt/merged" "$program"
umount "$mnt/merged"
expect_bounded overlayfs

vm_boot server a
vm_serve
vm_mount vers=4.2 a
vm_run a "TMPDIR=/nfs $program"
expect_bounded NFS
report
