#!/usr/bin/env bash
# memory.sh in a guest: under control groups of version 2, with memory.max and with memory.high, and
# on a host that has no limit but its own memory.
# long
# alone
# timeout: 2400
# covers: src/foundation/os/memory src/rank/snapshot src/transparent/image
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"
limit=300

# section MEMORY_FILE SECTION
section() {
    echo "$2, with $1"
    vm_root a "export CAIRN_BUILD=$build TMPDIR=/disk/local MEMORY_FILE=$1 MEMORY_NAP=1
        bash $shared/tests/sites/memory.sh $2" || fail "$*"
}

vm_files=(tests/preload_gate.so)
vm_boot a
(cd "$top" && cp --parents -t "$shared" tests/{heartbeats,mpi/common.sh} tests/sites/{common,memory,memory_common}.sh)
chmod -R a+rX "$shared/tests"
vm_root a 'echo +memory >/sys/fs/cgroup/cgroup.subtree_control' || give_up "the guest has no memory controller"
section memory.max small_transparent
section memory.high small_named
section memory.max small_killed
section none whole_host
vm_cost
report
