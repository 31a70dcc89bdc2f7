#!/bin/bash
# What --transparent cannot save or restore is named once, with what follows, and no work is lost in
# silence.
in_memory=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
make_reference 2

# It accepts nothing: its backlog holds the connections.
python3 -c 'import signal, socket
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
signal.pause()' >"$room/port" {leash}>&- &
started+=($!)
until_true 10 test -s "$room/port" || skip "no listener: python3 is missing"
port=$(cat "$room/port")

is_attempt_above() {
    [ $((10#$(tail -n 1 "$dir/last-number"))) -gt "$1" ]
}

afresh "a socket on every rank, for a while"
begin_transparent -n 2 --spares 1 --interval off -- "${steps[@]}" "all@1:connect=$port" all@2:close
reach 1 && take_snapshot
reach 2 && kill -USR1 "$pid"
await_text "$err" \
    "^cairn: warning: rank [01] cannot be saved: .*127.0.0.1:$port.* without snapshots; .* resumes from snapshot 1\. "
await "the end of the attempt" is_attempt_above 1
kill -USR1 "$pid" && await "another attempt" is_attempt_above 2
reach 3 && take_snapshot
await_text "$err" '^cairn: snapshots are taken again'
reach 4 && kill_program 1 && await_recoveries 1
expect_completion
expect_count "$err" 'cannot be saved' 1
expect_no_text "$err" 'from snapshot 1,' "$what"

afresh "a stop when nothing can be saved"
begin_transparent -n 2 --interval off -- "${steps[@]}" "1@0:connect=$port"
reach 2 && kill -TERM "$pid" && finish
expect_code 85 "$what"
expect_count "$err" '^cairn: warning: rank 1 cannot be saved: .* starts from the beginning.*--own-restart$' 1
expect_text "$err" 'stopped without a snapshot' "$what"
expect_no_text "$err" 'killed before' "$what"

# refused PATTERN: the run ends with one message, and has changed neither files nor snapshots.
refused() {
    rm -rf "$room/before" && mkdir "$room/before" && cp -R "$work" "$dir/snapshots" "$room/before"
    run_transparent "${command[@]}"
    expect_code 66 "$what"
    expect_count "$err" "$1" 1
    expect_count "$err" '; restart |beginning|restarted from' 0
    diff -r "$room/before/snapshots" "$dir/snapshots" || fail "$what: the snapshots have changed"
    expect_none_left "$what"
}

afresh "a file that somebody else has changed"
command=(-n 2 --interval off -- "${steps[@]}")
begin_transparent "${command[@]}"
reach 1 && take_snapshot
reach 3 && kill_job && collect_output
cp -p "$work/log.1" "$room/log.1"
printf X | dd of="$work/log.1" conv=notrunc status=none
refused '^cairn: run: snapshot 1 cannot be resumed .*log\.1'
diff -r "$room/before/work" "$work" || fail "$what: files were rolled back"
cp -p "$room/log.1" "$work/log.1"

what="resumed after the refusal"
begin_transparent "${command[@]}"
expect_completion

afresh "a script that removes DIR, and is then killed"
# shellcheck disable=SC2016 # for the inner shell
run_transparent -n 1 --interval off -- sh -c 'echo before; rm -rf "$1"; echo after >file; kill -SEGV $$' sh "$dir"
expect_code 73 "$what"
expect_count "$err" 'was removed or renamed during the run.* --dir outside' 1
expect_count "$err" '; restart |to resume from' 0

afresh "a static program without a namespace"
echo '#include <stdio.h>
#include <unistd.h>
int main(int n, char **a) { puts("phase 1:"); fflush(stdout);
    while (access(a[n - 1], F_OK)) usleep(10000); return 0; }' |
    cc -static -x c -o "$room/static" - 2>/dev/null || { left_out "a static program: none can be linked" && report; }
# shellcheck disable=SC2016 # for the inner shell
CAIRN_PID_NAMESPACE=0 begin_transparent -n 1 --interval off -- sh -c '"$@"; exit' sh "$room/static" "$gates/1"
reach 1 && kill -USR1 "$pid"
await_text "$err" '^cairn: warning: rank 0 cannot be saved: .*static'
open_gates && finish
expect_code 0 "$what"
report
