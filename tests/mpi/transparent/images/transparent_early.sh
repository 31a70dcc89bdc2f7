#!/usr/bin/env bash
# An obstacle is reported long before the first snapshot is due, and `cairn status` warns for as
# long as nothing is saved.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

warns() {
    "$cairn" status "$dir" | grep -Eq "WARNING +the run is not protected: $1"
}

is_protected() {
    "$cairn" status --json "$dir" | grep -Eq '"warning": ?null'
}

# Rank 1 has a netlink socket from file 1 until file 2.
echo '#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
static void await(const char *name) { while (access(name, F_OK)) usleep(50000); }
int main(void) { await("1"); int fd = atoi(getenv("OMPI_COMM_WORLD_RANK")) ? socket(AF_NETLINK, SOCK_RAW, 16) : -1;
    await("2"); close(fd); await("3"); return 0; }' >"$room/watcher.c"
gcc "$room/watcher.c" -o "$room/watcher" || give_up "the program"

echo "- an obstacle comes and goes"
touch "$work/1"
begin_transparent -n 2 --interval 1h -- "$room/watcher"
await_text "$err" '^cairn: warning: rank 1 cannot be saved: .*netlink.* starts from the beginning.*--own-restart$'
await "the warning" warns 'rank 1 cannot be saved: .*netlink'
is_protected && fail "the JSON has no warning"
"$cairn" status "$dir" | grep -Eq '^  a stop +may take its whole grace period' || fail "a quick stop is promised"
"$cairn" status --json "$dir" | grep -Eq '"seconds_to_stop": ?[0-9]' && fail "the JSON promises a quick stop"
touch "$work/2"
await "the end of the warning" is_protected
take_snapshot
[ "$(newest_snapshot)" -eq 1 ] || fail "a look has used a snapshot's number"
touch "$work/3" && finish
expect_code 0 "an obstacle"
[ "$(grep -c 'cannot be saved:' "$err")" -eq 1 ] || fail "the obstacle is not reported once"

echo "- a suspended child"
fresh
begin_transparent -n 1 --interval 1h -- sh -c 'sleep 1000 & kill -STOP $!; wait'
await "the warning" warns 'rank 0 cannot be saved: .* is suspended'
kill_job

echo "- a static program that cannot be saved is told its cure"
gcc -static "$room/watcher.c" -o "$room/static" || { left_out "a static program: none can be linked" && report; }
fresh
CAIRN_PID_NAMESPACE=0 begin_transparent -n 1 -- "$room/static"
await "the warning" warns '.*statically linked.*CGO_ENABLED=1'
expect_text "$err" 'static .* is statically linked.*CGO_ENABLED=1 go build -ldflags=-linkmode=external' \
    "a static program"
[ -z "$readme_form" ] || expect_no_text "$err" 'run: |--transparent' "a static program"
touch "$work"/{1,2,3} && finish
expect_code 0 "a static program"
report
