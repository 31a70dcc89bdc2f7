#!/usr/bin/env bash
# timeout: 300
# covers: src/command/supervisor/monitor src/foundation/os/long_wait.c src/rank/snapshot/stop.c
# Bad news comes early: of a snapshot that may not fit or is far away, of a Ctrl-C whose snapshot
# fails, and of a resume that has to wait.
# shellcheck source=tests/mpi/connections/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/mpi/run/status.bash
. "$top/tests/mpi/run/status.bash"

command -v script >/dev/null || skip "there is no command 'script', which makes a terminal"
mkfifo "$room/keyboard"
exec {keyboard}<>"$room/keyboard"
program="$peers alone unused"
far='the first snapshot is due in (2 h|1 h 59 min)'
question='a stop now would lose all work .*press Ctrl-C again'

# type_run WHAT ARGUMENTS: starts Cairn on a terminal.
type_run() {
    new_case "$1"
    out=$room/out show=$room/out
    : >"$out"
    set -m # Otherwise a command in the background ignores SIGINT.
    "${as_user[@]}" SHELL=/bin/sh script --quiet --flush --return /dev/null --command "exec $cairn $2" \
        <&"$keyboard" >>"$out" 2>&1 &
    pid=$!
    set +m
    started+=("$pid")
    await_status "$dir" '"phase":"computing"'
}

# No snapshot can be written, which Cairn cannot foresee.
press_in_vain() {
    "${as_user[@]}" mkdir -p "$dir/snapshots" && chmod a-w "$dir/snapshots"
    printf '\003' >&"$keyboard"
    await_text "$out" "$question"
    await_status "$dir" '"phase":"computing"'
}

press_again() {
    printf '\003' >&"$keyboard"
    finish
    expect_code 85 "$what"
}

type_run "Ctrl-C fails, and the program goes on to its end" "--dir $dir --interval 2h $program"
await_text "$out" "$far"
press_in_vain
open_gates 1 2 3
finish
expect_code 0 "$what"
expect_lines "$work/log" "$what" 'gate '{1,2,3} end
expect_no_text "$out" 'may not fit' "$what"

type_run "Ctrl-C fails, and succeeds later" "--dir $dir mpirun --oversubscribe -n 2 $program"
press_in_vain
open_gates 1 && await_gate 2
await_text "$work/log1" 'gate 2'
chmod u+w "$dir/snapshots"
press_again
expect_text "$out" 'stopped at snapshot' "$what"
expect_no_text "$out" 'is lost|is due in' "$what"

type_run "named state, and the user insists" \
    "run --dir $dir --grace 1h -n 2 -- $(reachable "$jobs/heat") --size 16 --steps 100000000 --work 1000"
press_in_vain
press_again
expect_text "$out" 'all work is lost' "$what"

# The obstacle appears with the stop, so that no look has found it before.
cat >"$room/sudden" <<'EOF'
#!/usr/bin/python3 -S
import os, socket, time
while not os.path.islink(os.environ["room"] + "/gate-0"):
    time.sleep(0.01)
held = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 16)  # NETLINK_GENERIC
os.set_inheritable(held.fileno(), True)
os.execl(os.environ["peers"], "peers", "alone", "unused")
EOF
chmod a+rx "$room/sudden"
type_run "a new obstacle" "--dir $dir $room/sudden"
open_gates 0 && await_gate 1
printf '\003' >&"$keyboard"
await_text "$out" 'a stop now would lose all work .*netlink.*press Ctrl-C again'
open_gates 1 && await_gate 2
press_again

# The interpreter's memory would fit, but not its files.
if small_disk 8m; then
    give "$room/small"
    new_case "a small disk"
    dir=$room/small/run begin_transparent --script --interval 2h -- "$peers" alone unused
    await_text "$err" "warning: a snapshot may not fit into $room/small/run: .* the disk has [0-9.]+ MiB free"
    open_gates 1 2 3
    finish
    expect_code 0 "$what"
    expect_count "$err" . 1 # A log is not told when the first snapshot is due.

    # The job grows only after it has started.
    mount -o remount,size=48m "$room/small"
    write_job <<<"mpirun -n 1 $peers growing unused"
    dir=$room/small/steps type_run "a step's snapshot may not fit" "--dir $room/small/steps --interval 2h $job"
    await_text "$out" "step 1: $far"
    expect_no_text "$out" 'may not fit' "$what"
    open_gates 1
    await_status "$room/small/steps" 'may not fit'
    printf '\003' >&"$keyboard"
    await_text "$out" 'a stop now would lose all work of step 1 .*may not fit.*press Ctrl-C again'
    press_again
fi

begin_case "a resume waits for a port" --script -- "$peers" viewed unused
await_text "$work/log" '^port'
port=$(sed -n 's/^port //p' "$work/log")
exec {viewer}<>"/dev/tcp/127.0.0.1/$port"
await_gate 1
"${as_user[@]}" "$cairn" stop "$dir" >/dev/null
finish
begin_transparent --script --interval off --grace 1h -- "$peers" viewed unused
await_status "$dir" "waiting for port $port"
await_text "$err" "warning: .*the resume is still waiting for port $port"
"${as_user[@]}" "$cairn" stop --strict "$dir" >/dev/null || fail "$what: the stop has lost work"
finish
expect_code 85 "$what"
expect_no_text "$err" 'is lost' "$what"
exec {viewer}<&-
open_gates 1
run_transparent --script --interval off -- "$peers" viewed unused
expect_code 0 "$what: the next resume"
expect_lines "$work/log" "$what" "port $port" 'gate 1' end
report
