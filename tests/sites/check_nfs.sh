#!/usr/bin/env bash
# timeout: 1500
# long
# alone
# covers: src/command/cli/check src/command/probe src/foundation/os/cpu
# `cairn check` on two emulated hosts with NFS 4.2, of which one has an older processor.
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=vm/cluster.sh
. "$top/tests/sites/vm/cluster.sh"
# shellcheck source=tests/mpi/run/check.bash
. "$top/tests/mpi/run/check.bash"
vm_files+=('libexec/check/*')
limit=200
vm_kernel_options='norandmaps highres=off' # these make emulated launches cheaper

vm_boot server a
vm_processor+=,-rdrand
vm_boot b
vm_serve
vm_mount vers=4.2 a b

what="cairn check on NFS"
echo "- $what, after $(vm_cost)"
vm_run a "printf 'a\nb\n' >/tmp/hosts &&
    cairn check --hostfile /tmp/hosts --memory 4M --timeout 600 /nfs/run"
read_report "$out"
cat "$out"
expect_line ok directory 'nfs4, and shared'
expect_line ok visibility 'another host'
expect_line ok lock 'excludes the other hosts'
expect_line ok space 'a quota may allow less'
expect_line weaker processors 'b: a process from a cannot be restored here.* rdrand'
expect_trials 2
expect_verdicts 'weaker processors'
[ -z "$(vm_root server 'ls -A /disk/export')" ] || fail "$what: files are left"
vm_cost
report
