#!/usr/bin/env bash
# timeout: 400
# long: all
# covers: src/rank/snapshot src/foundation/os/host tests/sites/tight.c
# Snapshots on a disk that is nearly full: one that does not fit is not written, the program's own
# writes succeed, the user is told, and snapshots resume when there is space.
#
#   space.sh [all | SECTION...]      default: the sections that CI runs
# shellcheck source=tests/sites/disk.sh
. "$(dirname "$0")/disk.sh"
# shellcheck source=tests/mpi/run/status.bash
. "$top/tests/mpi/run/status.bash"
gate=$room/end
shortage='needs [0-9.]+ MiB, and the disk has [0-9.]+ [KM]iB free with a reserve of [0-9.]+ [KM]iB'

fresh() {
    cd / && new_disk "${1-ext4}" "${2-100M}" && cd "$mnt" || exit
    dir=$mnt/dir
    job=("$tools/site_tight_named" 6 0 "$gate")
}

# leave_free MIB
leave_free() {
    rm -f "$mnt/filler"
    sync -f "$mnt"
    fallocate -l $(($(df -k --output=avail "$mnt" | tail -n 1) - $1 * 1024))K "$mnt/filler" || give_up "$what: filler"
}

# start OPTION...
start() {
    rm -f "$gate"
    begin "$cairn" run --named-state --quiet --restarts 0 -n 2 --dir "$dir" "$@" -- "${job[@]}"
    await_status "$dir" '"phase":"computing"'
}

# ask STATUS COMMAND...: a subcommand of cairn, for DIR.
ask() {
    "$cairn" "${@:2}" "$dir" >"$room/answer" 2>&1
    code=$?
    show=$room/answer expect_code "$1" "$what: cairn ${*:2}"
}

has_snapshot_after() {
    [[ $(committed "$dir") > $1 ]]
}

# end KIB: the job finishes, and never had less space than that.
end() {
    : >"$gate"
    finish
    expect_code 0 "$what"
    local lowest
    lowest=$(sed -n 's/^whole; at least \([0-9]*\) KiB were free$/\1/p' "$out")
    [ "${lowest:--1}" -ge "$1" ] || fail "$what: less than $1 KiB were free: $(cat "$out")"
}

# too_small OPTION...: each rank's part would fit, but not both.
too_small() {
    local only
    start --interval off --keep 1 "$@"
    ask 0 stop --strict
    finish
    only=$(committed "$dir")
    leave_free 10
    start --interval 0.05 --keep 1 "$@"
    await_message "snapshot [0-9]+ not written: No space left in $dir: it $shortage; free some space"
    await_status "$dir" "\"warning\":\"the run is not protected: [^\"]*the disk is full \(the last one $shortage"
    await_within 30 "the warning in the log" grep -Eq "\"warning\":.*$shortage" "$dir/log/events.jsonl"
    ask 73 snapshot
    show=$room/answer expect_text "$room/answer" "$shortage" "$what"
    [ "$(ls "$dir/snapshots")" = "$only" ] || fail "$what: DIR has $(ls "$dir/snapshots") instead of $only"
    rm "$mnt/filler"
    await_within 30 "a new snapshot" has_snapshot_after "$only"
    await_status "$dir" '"warning":null'
    end 7000
}

named_state() {
    fresh
    too_small
}

undo_files() {
    fresh
    too_small --undo-files --files host
}

# The images are larger than the disk until they are compressed.
transparent() {
    fresh
    job=("$tools/site_tight" 6 50 "$gate")
    too_small --transparent
}

libraries() {
    fresh
    job=("$tools/site_tight" 0 0 "$gate")
    leave_free 12
    CAIRN_DISK_RESERVE=9 start --interval off --transparent
    ask 73 snapshot
    await_message 'cannot copy .*No space left'
    end 7000
}

incremental() {
    fresh
    start --interval off --incremental --files host
    ask 0 snapshot
    leave_free 4
    ask 0 snapshot
    end 2000
}

has_links() {
    compgen -G "$dir/snapshots/$(committed "$dir")/older-*.h5" >/dev/null
}

# Large images share blocks by default. On a tight disk they are whole, unless only changes fit.
shared_blocks() {
    fresh ext4 900M
    job=("$tools/site_tight" 12 54 "$gate")
    start --interval off --transparent --keep 1
    await_within 30 "the lines" ls lines-{0,1} # The ranks have filled their memory.
    ask 0 snapshot
    ask 0 snapshot
    has_links || fail "$what: a snapshot with plenty of space is whole"
    leave_free 30
    ask 73 snapshot
    ask 0 snapshot
    has_links || fail "$what: a whole snapshot cannot have fitted"
    leave_free 300
    ask 0 snapshot
    ! has_links || fail "$what: a snapshot on a tight disk links older files"
    end 15000
}

last_snapshot() {
    fresh
    leave_free 16
    CAIRN_DISK_RESERVE=8 start --interval off
    ask 73 snapshot
    await_status "$dir" '"warning":"the run is not protected'
    ask 0 stop --strict
    finish
    expect_code 85 "$what"
    has_committed "$dir" || fail "$what: it has not used the reserve"
}

local_and_flush() {
    fresh
    leave_free 10
    dir=$room/dir
    start --local "$mnt" --interval local=0.05
    await_message "not written: No space left in $mnt on the host of rank 0: it $shortage"
    end 9000
    dir=$mnt/dir
    mkdir "$room/local"
    start --local "$room/local" --interval local=0.05,flush=0.05
    await_message "not copied: No space left in $dir: it $shortage"
    rm "$mnt/filler"
    await_within 30 "a snapshot" has_committed "$dir"
    end 7000
}

# Somebody takes the space after the snapshot was found to fit.
taken_meanwhile() {
    fresh
    leave_free 22
    : >"$room/gate"
    CAIRN_DISK_RESERVE=6 GATE=$room/gate GATE_AT='*/process-000001.h5.tmp' LD_PRELOAD=$tools/preload_gate.so \
        start --interval 0.05
    await_within 30 "the part of rank 0" compgen -G "$dir/snapshots/*/process-000000.h5"
    fallocate -l 6M "$mnt/more"
    open_gate
    await_message 'process-000001.h5.tmp: No space left: writing more needs'
    end 3000
}

# XFS reports less free space while a file grows.
close_fit() {
    fresh xfs 320M
    job=("$tools/site_tight_named" 20 0 "$gate")
    leave_free 49
    start --interval off
    ask 0 snapshot
    ask 73 snapshot
    end 0
}

inodes() {
    small_disk 64m || return
    cd "$room" || exit
    dir=$room/small/dir job=("$tools/site_tight_named" 0 0 "$gate")
    start --interval off
    mount -o "remount,nr_inodes=$(($(df --output=iused "$dir" | tail -n 1) + 4))" "$room/small"
    ask 73 snapshot
    await_message 'it needs 4 inodes, and the disk has [0-9] free'
    end 0
    umount "$room/small"
}

hidden_quota() {
    small_disk 20m || return
    cd "$room" || exit
    dir=$room/small/dir job=("$tools/site_tight_named" 6 0 "$gate")
    LD_PRELOAD=$tools/preload_hidden_quota.so start --interval 0.05
    await_message 'has a limit that cannot be read, such as a quota: the next try is in 4.0 s'
    ask 73 snapshot
    await_message 'the next try is in 16 s'
    mount -o remount,size=64m "$room/small"
    ask 0 snapshot
    end 0

    rm -r "$dir"
    mount -o remount,size=20m "$room/small"
    LD_PRELOAD=$tools/preload_hidden_quota.so start --interval 0.05
    await_message 'the next try is in'
    mount -o remount,size=64m "$room/small"
    await_within 30 "a new snapshot" has_snapshot_after 000001
    end 0
    umount "$room/small"
}

# The program removes a file to make space for the next one, and ignores errors. A journal of less
# than half the reserve does not give way.
ignored_error() {
    fresh
    head -c 8M /dev/zero >old
    # shellcheck disable=SC2016 # for the inner shell
    job=(bash -c 'until [ -e "$0" ]; do sleep 0.05; done; rm old; head -c 8M /dev/zero >new; true' "$gate")
    rm -f "$gate"
    CAIRN_DISK_RESERVE=20 begin "$cairn" run --quiet --transparent -n 1 --interval off --dir "$dir" -- "${job[@]}"
    await_status "$dir" '"phase":"computing"'
    ask 0 snapshot
    leave_free 4
    : >"$gate"
    finish
    expect_code 73 "$what"
    expect_text "$err" "$mnt/new.*No space left.*files that were removed" "$what"
    rm filler
    run "$cairn" resume "$dir"
    expect_code 0 "$what: the resume"
    [ "$(stat -c %s new)" = $((8 << 20)) ] || fail "$what: the file is not whole"
}

[ $# -gt 0 ] || set -- named_state transparent ignored_error last_snapshot local_and_flush taken_meanwhile
[ "$1" != all ] || set -- named_state undo_files transparent libraries incremental shared_blocks last_snapshot \
    local_and_flush taken_meanwhile close_fit inodes hidden_quota ignored_error
for what; do
    echo "- ${what//_/ }"
    "$what"
done
report
