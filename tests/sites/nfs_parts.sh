#!/usr/bin/env bash
# A job script on one host and its step on another take turns at files on the kernel's NFS, whose
# clients cache names for ten minutes. Each is killed while its last change is uncommitted.
#
#   nfs_parts.sh [MOUNT_OPTIONS]
#
# timeout: 900
# long
# alone
# covers: src/transparent/journal src/command/supervisor/steps
# shellcheck source=tests/sites/nfs_common.sh
. "$(dirname "$0")/nfs_common.sh"

case="a script and its step" turn=0
mount_all "${1:-vers=3,actimeo=600}"
install -d -m 777 "$gates"
echo 'b slots=1' >"$shared/hosts"
cat >"$shared/functions" <<EOF
gate() { echo "at \$1" >&2; until [ -e $gates/\$1 ]; do sleep 0.3; done; }
EOF
cat >"$shared/step.sh" <<EOF
#!/bin/bash
. $shared/functions
read -r value <input
echo "step \$HOSTNAME \$value" >>results
gate 1
echo step again >>results
gate 3
EOF
cat >"$shared/job.sh" <<EOF
#!/bin/bash
. $shared/functions
exec 3>>results
echo one >input
mpirun -n 1 --host b $shared/step.sh &
gate 0
echo script >&3
echo two >input
gate 2
wait
echo end >&3
EOF
chmod a+rx "$shared"/{functions,step.sh,job.sh}

# kill_part HOST DIR: kills the companion, and waits for the next launch.
kill_part() {
    local id
    read -r id < <(on_server "$shared/heartbeats $2 0" | sed -n 's/.* pid \([0-9]*\) host .*/\1/p')
    vm_on "$1" "kill -KILL $id" || give_up "$case: $2 has no rank"
    await "the recovery of $2" on_server "[ \$(grep -c '\"event\":\"computing\"' $2/log/events.jsonl) -ge 2 ]"
}

vm_on a "mkdir /nfs/$runs"
vm_begin a "cd /nfs/$runs && exec cairn run --transparent --script --interval off --dir D \
    --hostfile $shared/hosts -- $shared/job.sh"
messages+=("$err")
await_text "$err" '^at 1$'
touch "$gates/0" && await_text "$err" '^at 2$'
kill_part a D
# The script repeats its append, which must precede that of the step.
await "the script's line" on_server "grep -qx script results"
touch "$gates/1" && await_text "$err" '^at 3$'
kill_part b D/steps/000001
touch "$gates"/{2,3}
finish
expect_code 0 "$case"
[ "$(on_server 'xargs <results')" = 'step b one script step again end' ] ||
    fail "$case: the results are $(on_server 'xargs <results')"
report
