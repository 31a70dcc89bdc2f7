# shellcheck shell=bash disable=SC2034,SC2154 # variables are shared with common.sh and the tests
# A host with a disk that can lose power: ext4 or XFS on a loop device of the test's own. Source
# this file first, in place of common.sh. Without root or loop devices the test is skipped.
#
#   new_disk ext4|xfs [SIZE]   mounts an empty file system at $mnt; XFS needs 300M
#   boot COMMAND...            like `begin`, on the host and in $mnt; `finish` awaits it
#   on_host COMMAND...         like `run`
#   is_up, halt                whether the command still runs; kills all processes of the host
#   power_cut [SEED]           drops what was not synced, halts the host, and mounts the disk again
#   storage_cut [SEED]         the same, but the host keeps its boot id
#   remount                    unmounts the disk cleanly, and mounts it again
#
# The loop device neither reorders nor tears writes, so a missing cache flush goes unnoticed.

# In a mount namespace of its own, no other process holds the mount, and it ends with the test.
if [ -z "${CAIRN_TEST_OWN_MOUNTS-}" ] && [ "$(id -u)" -eq 0 ] && unshare --mount true 2>/dev/null; then
    CAIRN_TEST_OWN_MOUNTS=$$ exec unshare --mount --propagation private bash "$0" "$@"
fi
# shellcheck source=tests/sites/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
if [ "${CAIRN_TEST_OWN_MOUNTS-}" != $$ ] || ! losetup --find >/dev/null 2>&1; then
    skip "it needs root and a loop device"
fi
unset CAIRN_TEST_OWN_MOUNTS
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

mnt=$room/mnt image=$room/platter/image
host= # the process id of `unshare`
cuts=0 # so far
mkdir "$mnt" "$room/platter"
# The image is in memory, so that a sync does not wait for this machine's disk.
mount -t tmpfs tmpfs "$room/platter" || skip "no file system can be mounted"
cat /proc/sys/kernel/random/uuid >"$room/boot_id"

is_up() {
    [ -n "$host" ] && ! is_dead "$host"
}

halt() {
    if is_up; then
        disown "$host"
        kill -KILL "$host" 2>/dev/null
        until_true 20 is_dead "$host" || fail "the host does not halt"
    fi
    host='' started=()
}

is_detached() {
    ! grep -qF " $mnt " /proc/self/mounts || umount "$mnt" || return 1
    [ ! -e "$image" ] || [ -z "$(losetup --associated "$image")" ]
}

# The old cache lives until the last copy of the mount is gone, which releases the loop device.
detach() {
    until_true 20 is_detached || give_up "the disk stays in use"
}

attach() {
    mount -o loop "$image" "$mnt" || give_up "the disk cannot be mounted"
}

remount() {
    detach
    attach
}

clean_up_disk() {
    halt
    cd / && until_true 20 is_detached
    umount --lazy "$room/platter"
}

# A test that replaces this function calls clean_up_disk itself.
clean_up_more() {
    clean_up_disk
}

new_disk() {
    local options=(-q)
    command -v "mkfs.$1" >/dev/null || skip "mkfs.$1 is missing"
    [ "$1" != ext4 ] || options+=(-m 0)
    halt
    detach
    rm -f "$image"
    truncate -s "${2-400M}" "$image"
    "mkfs.$1" "${options[@]}" "$image" || give_up "mkfs.$1 has failed"
    mount -o loop "$image" "$mnt" || skip "this kernel cannot mount $1"
}

# The host has its own processes, boot id, /dev/shm and TMPDIR.
boot() {
    # shellcheck disable=SC2016 # for the host's shell
    begin unshare --pid --fork --kill-child --mount-proc bash -c '
        cd "$2" && mount --bind "$1" /proc/sys/kernel/random/boot_id &&
            mount -t tmpfs tmpfs "$TMPDIR" && mount -t tmpfs tmpfs /dev/shm || exit
        "${@:3}"
        exit' host "$room/boot_id" "$mnt" "$@"
    host=$pid
}

on_host() {
    boot "$@"
    finish
    host='' started=()
}

storage_cut() {
    "$tools/site_powercut" "$mnt" "$image" "${1-0}" || give_up "the power cannot be cut"
    halt
    remount
    cuts=$((cuts + 1))
}

power_cut() {
    storage_cut "$@"
    cat /proc/sys/kernel/random/uuid >"$room/boot_id"
}
