#!/usr/bin/env bash
# For administrators, in slurm.conf: Epilog=/usr/share/cairn/slurm/epilog.sh. At the end of each job
# Slurm runs it on every node, as root. It removes what the job has left in the node's memory: local
# snapshots, and the shared memory of killed ranks. See docs/reference/administrators.md.
# CAIRN_LOCAL_FOLDERS: the directories to clean, separated by blanks (default /dev/shm).
set -u
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
user=${SLURM_JOB_UID-}
# The user's process below must get none of root's descriptors.
exec </dev/null >/dev/null 2>&1

for cairn in "$here/../../../bin/cairn" "$here/../build/bin/cairn" "$(type -P cairn)"; do
    [ ! -x "$cairn" ] || break
done
[ -n "$user" ] && [ -x "$cairn" ] || exit 0

# The node's user database may not know the user.
groups=--init-groups
group=$(id -g "$user") || groups=--clear-groups group=65534
for folder in ${CAIRN_LOCAL_FOLDERS:-/dev/shm}; do
    # As the job's user, so that no link or race can make it remove what that user could not.
    timeout --signal KILL 60 setpriv --reuid "$user" --regid "${SLURM_JOB_GID:-$group}" "$groups" \
        "$cairn" prune --local "$folder" ${SLURM_JOB_ID:+--job "$SLURM_JOB_ID"}
done
exit 0 # anything else drains the node
