#!/bin/bash
# wide
# covers: src/foundation/rundir/claim src/foundation/os/lock src/command/supervisor/lock.c
# covers: src/command/supervisor/check/authors.c src/command/main.c
# Cairn is the first process of a pod that is killed. The next pods have the same host name and
# process ids on another kernel, and fsGroup has changed every file of their volume.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/mpi/script/notice.bash
. "$(dirname "$0")/notice.bash"

unshare --pid --fork --mount-proc true 2>/dev/null || skip "only root can make containers"
small_disk 256m || report
work=$room/small
dir=$work/cairn-job.sh
chmod 755 "$work"
gate=$(reachable "$tools/preload_gate.so")

# begin_pod BOOT_ID
begin_pod() {
    chgrp -hR 54321 "$work" && chmod -R ug+rw "$work" && find "$work" -type d -exec chmod ug+x,g+s {} +
    rm -rf "${room:?}/home" && mkdir "$room/home" && give "$room/home"
    echo "$1" >"$room/boot"
    # shellcheck disable=SC2016 # for the inner shell
    begin unshare --pid --kill-child --mount-proc \
        sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"' "$room/boot" \
        setpriv --reuid=65534 --regid=65534 --groups=54321 env -C "$work" -u XDG_STATE_HOME "HOME=$room/home" \
        "TEST_OWNER=$room" "GATE=$room/gate" 'GATE_AT=*/log/mpirun.log' "LD_PRELOAD=$gate" \
        "$cairn" --interval off "$job"
}

# signal_pod SIGNAL
signal_pod() {
    kill "-$1" "$(pgrep -P "$pid")"
}

begin_pod first
allow_round 0
await_step 1
signal_pod USR1
await "a snapshot of the step" has_committed "$(step_dir 1)"
allow_round 1
signal_pod KILL
finish

what="SIGTERM before the run has begun"
: >"$room/gate" && give "$room/gate"
begin_pod second
await_text "$err" 'was in use by process 1 on .*: checking for up to 16 s'
signal_pod TERM
finish
expect_code 143 "$what"

what="one wait for all leases"
chmod -x "$room/gate"
begin_pod third
await "the lock of DIR" test -x "$room/gate"
find "$dir/consensus" "$dir/steps" -name 'lease-*' >"$room/leases"
for holder in 'sh/consensus/.*' 'steps/000001/lock.holder' 'steps/000001/consensus/.*'; do
    expect_text "$room/leases" "$holder/lease-" "$what"
done
# The last field but one is the holder's pid, or 0.
show=$room/leases expect_no_text "$room/leases" '-[1-9a-f][0-9a-f]*-[0-9a-f]+$' "$what"
open_gate
allow_round 2
expect_count "$err" 'checking for up to' 1
expect_no_text "$err" warning "$what"
signal_pod TERM
finish
expect_code 85 "$what"

what="a resume after a stop"
begin_pod fourth
expect_all_rounds
expect_no_text "$err" 'checking for up to' "$what"
report
