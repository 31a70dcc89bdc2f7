#!/usr/bin/env bash
# wide
# alone
# covers: src/command/supervisor/launcher/openmpi
# Open MPI starts 64 daemons itself, and 128 remote shells at a time (docs/internals/thresholds.md).
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"
use_named_hosts
export OMPI_MCA_if_base_do_not_resolve=1 # no name server knows these hosts
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
as_user=(env -C "$work" "TEST_OWNER=$room") # only root can make hosts

# In the first launch, the rank on the last host waits for all others, and then kills its daemon.
cat >"$room/rank" <<'RANK'
#!/bin/bash
[ ! -e killed ] || exec echo "on $HOSTNAME"
: >"up-$HOSTNAME"
[ "$HOSTNAME" = "node$OMPI_COMM_WORLD_SIZE" ] || exec sleep infinity
until set -- up-* && [ $# = "$OMPI_COMM_WORLD_SIZE" ]; do sleep 0.2; done
: >killed
kill -KILL $PPID
RANK
chmod +x "$room/rank"

for hosts in ${HOSTS:-64 65 129}; do
    echo "- the last of $hosts hosts is lost"
    fresh
    seq -f 'node%g slots=1' "$hosts" >"$room/hosts"
    run "${as_user[@]}" "$cairn" run --named-state --dir "$dir" --hostfile "$room/hosts" -n "$hosts" "$room/rank"
    expect_code 0 "$hosts hosts"
    what="$hosts hosts" expect_count "$out" '^on node' "$hosts"
    expect_no_text "$out" "^on node$hosts\$" "the relaunch on $hosts hosts"
done
report
