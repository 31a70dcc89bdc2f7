#!/usr/bin/env bash
# A job script on one host and its step on another take turns at files, through clients that each
# have a cache. Each is killed while its last change is uncommitted.
#
#   clients_parts.sh [glusterfs|moosefs|sshfs]
#
# timeout: 600
# long
# covers: src/transparent/journal src/command/supervisor/steps
# shellcheck source=clients_common.sh
. "$(dirname "$0")/clients_common.sh"

start_hosts "${1:-glusterfs}"
cwd=$mnt
echo 'b slots=1' >"$room/hostfile"
gate="gate() { echo \"at \$1\" >&2; until [ -e $room/gate-\$1 ]; do sleep 0.1; done; }"
cat >"$room/step.sh" <<EOF
#!/bin/bash
$gate
read -r value <input
echo "step \$(hostname) \$value" >>results
gate 1
echo step again >>results
gate 3
EOF
cat >"$room/job.sh" <<EOF
#!/bin/bash
$gate
exec 3>>results
echo one >input
mpirun -n 1 --hostfile $room/hostfile $room/step.sh &
gate 0
echo script >&3
echo two >input
gate 2
wait
echo end >&3
EOF
chmod +x "$room"/{step,job}.sh

has_relaunched() {
    [ "$(on a grep -c '"event":"computing"' "$1/log/events.jsonl")" -ge 2 ]
}

# kill_part HOST DIR
kill_part() {
    on "$1" kill -KILL "$(on "$1" "$top/tests/heartbeats" "$2" 0 | sed -n 's/.* pid \([0-9]*\) host .*/\1/p')" &&
        until_true 30 has_relaunched "$2" || give_up "$2 is not relaunched"
}

go_via a
begin "${via[@]}" "$cairn" run --transparent --script --interval off --dir D -- "$room/job.sh"
await_message '^at 1$'
touch "$room/gate-0" && await_message '^at 2$'
kill_part a D
await_message '^at 2$' # again: the script has yet to repeat its append, which must precede that of the step
touch "$room/gate-1" && await_message '^at 3$'
kill_part b D/steps/000001
touch "$room"/gate-{2,3}
finish
expect_code 0 "the script"
results=$(on a cat results | xargs)
[ "$results" = 'step b one script step again end' ] || fail "the results are: $results"
report
