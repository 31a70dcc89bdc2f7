#!/usr/bin/env bash
# A stop that cannot save says what would be lost and how to insist. Signals stop the run at once,
# and so does a stop that only has to close a connection.
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"

command -v script >/dev/null || skip "there is no command 'script', which makes a terminal"
serve 127.0.0.1:0
mkfifo "$room/keyboard" "$room/silent"
exec {keyboard}<>"$room/keyboard" {silent}<>"$room/silent"
on_terminal=("${as_user[@]}" SHELL=/bin/sh script --quiet --flush --return /dev/null --command)
export unsaved=$room/unsaved
cat >"$unsaved" <<'EOF'
#!/usr/bin/python3 -S
import os, socket
held = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 16)  # NETLINK_GENERIC
os.set_inheritable(held.fileno(), os.environ.get("OMPI_COMM_WORLD_RANK") != "0")
os.execl(os.environ["peers"], "peers", "pool", os.environ["server"])
EOF
chmod a+rx "$unsaved"

# type_run WHAT COMMAND WARNING [LOG]: starts the run on a terminal, and waits until it has warned.
type_run() {
    new_case "$1"
    out=$room/out show=$room/out
    : >"$out"
    set -m # Otherwise a command in the background ignores SIGINT.
    "${on_terminal[@]}" "exec $cairn --dir $dir --interval off $2" <&"$keyboard" >>"$out" 2>&1 &
    pid=$!
    set +m
    started+=("$pid")
    await_text "$work/log" gate
    kill -USR1 "$(supervisor_of 0)"
    await_text "${4:-$out}" "$3"
}

# type_stop LINE STATUS [PATTERN]: on another terminal.
type_stop() {
    "${on_terminal[@]}" "$1" <&"$silent" >"$room/said" 2>&1
    code=$?
    show=$room/said expect_code "$2" "$what"
    show=$room/said expect_text "$room/said" "${3:-stopped after}" "$what"
}

expect_stopped() {
    finish
    expect_code 85 "$what"
}

type_run "Ctrl-C" "$unsaved" 'cannot be saved: .*netlink.* starts from the beginning'
printf '\003' >&"$keyboard"
await_text "$out" 'a stop now would lose all work \(.*netlink.* press Ctrl-C again'
open_gates 1 && await_gate 2
printf '\003' >&"$keyboard"
expect_stopped
expect_no_text "$out" 'is kept|killed before' "$what"

type_run "Ctrl-C with a log" "$unsaved >all 2>&1" netlink "$work/all"
printf '\003' >&"$keyboard"
await_text "$out" 'press Ctrl-C again'
printf '\003' >&"$keyboard"
expect_stopped

type_run "a signal" "$unsaved" netlink
kill -INT "$(supervisor_of 0)"
expect_stopped

type_run "cairn stop in a script" "$unsaved" netlink
"${as_user[@]}" "$cairn" stop "$dir" >"$room/said" 2>&1 </dev/null
code=$?
show=$room/said expect_code 73 "$what"
show=$room/said expect_text "$room/said" "would lose all work .*netlink.* stop --force $dir" "$what"
open_gates 1 && await_gate 2
stop_run --force "$dir"

# With a hook Cairn does not look for obstacles, so only the last snapshot finds this one.
new_case "cairn stop, and an unknown obstacle"
begin_transparent --script --interval off --hook true -- "$unsaved"
await_gate 1
"${as_user[@]}" "$cairn" stop "$dir" >"$room/said" 2>&1 </dev/null
code=$?
show=$room/said expect_code 73 "$what"
show=$room/said expect_text "$room/said" "would lose all work .*netlink.* stop --force $dir" "$what"
open_gates 1 && await_gate 2
stop_run --force "$dir"

# The idle connection of rank 0 must not hide the obstacle of rank 1.
write_job <<<"mpirun -n 2 $unsaved"
type_run "cairn stop, and a step" "$job" 'rank 1 cannot be saved: .*netlink'
type_stop "exec $cairn stop $dir" 73 "would lose all work of step 1 .*netlink.* stop --force $dir"
open_gates 1 && await_gate 2
type_stop "exec $cairn stop --force $dir" 0
expect_stopped

CAIRN_DISK_RESERVE=1e9 type_run "a full disk" "$peers alone unused" 'space|full'
await "the warning" grep -q 'the disk is full' "$dir/log/alive"
type_stop "exec $cairn stop $dir" 73 'would lose all work .* the disk is full'
kill_job

type_run "an idle connection" "$peers pool $server" 'needs --close-connections'
printf '\003' >&"$keyboard"
expect_stopped
expect_text "$out" 'stopped at snapshot' "$what"
report
