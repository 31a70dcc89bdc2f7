#!/usr/bin/env bash
# On Debian 11's real Linux 5.10, whose seccomp listener lacks WAIT_KILLABLE_RECV, no call starves,
# and files roll back without a warning.
# long
# alone
# timeout: 1500
# covers: src/transparent/journal
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"
limit=300
gates=$shared/gates
writers=(rank child)

# survives WHAT COMMAND: the rank is killed a step after the snapshot.
survives() {
    local writer lines
    what=$1
    echo "$what"
    rm -rf "$gates" && mkdir -m 755 "$gates"
    vm_on a 'rm -rf /disk/local/*; mkdir /disk/local/files'
    vm_begin a "cd /disk/local/files; $2 $gates 3 ${writers[*]}"
    await_text_midway "$out" '^phase 1:'
    vm_on a 'cairn snapshot /disk/local/run' >/dev/null || give_up "$what: no snapshot"
    : >"$gates/1"
    await_text_midway "$out" '^phase 2:'
    vm_on a "kill -KILL \$(grep -lx 'site_confined.*' /proc/[0-9]*/comm | cut -d/ -f3)"
    touch "$gates"/{2,3}
    finish
    expect_code 0 "$what"
    expect_no_text "$err" 'warning' "$what"
    { vm_on a 'cat /disk/local/run/log/mpirun.log 2>/dev/null'; cat "$err"; } >"$room/notes"
    expect_text "$room/notes" 'restarted from snapshot' "$what"
    for writer in "${writers[@]}"; do
        lines=$(vm_on a "uniq -c /disk/local/files/$writer.0" | xargs)
        [ "$lines" = "200 1 200 2 200 3" ] || fail "$what: $writer has $lines"
    done
}

vm_kernel=linux-image-amd64@bullseye
vm_files=(bin/unit_journal_restarts)
vm_boot a
[[ $(vm_on a 'uname -r') == 5.10.* ]] || give_up "the guest has another kernel"

echo "calls that signals cancel"
vm_run a unit_journal_restarts
expect_code 0 "unit_journal_restarts"

options='--dir /disk/local/run --interval off'
survives "cairn mpirun" "cairn $options mpirun -n 1 $tools/site_confined"
survives "--undo-files" "cairn run --undo-files $options -n 1 -- $tools/site_confined_named"
vm_cost
report
