#!/usr/bin/env bash
# Under the real Yama an ordinary user's files roll back, also those of children and orphans, and no
# write is lost to a signal. What scopes 2 and 3 hide ends the run, and leaves its snapshot usable.
# long
# alone
# timeout: 1500
# covers: src/transparent/journal
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"
limit=120
gates=$shared/gates

# start WHAT 'VARIABLE=VALUE...' undo-files|transparent WRITER...: in a new directory.
start() {
    local program=site_confined
    [ "$3" = transparent ] || program+=_named
    echo "${what:=scope $scope, --$3: $1}"
    writers=("${@:4}")
    rm -rf "$gates" && mkdir -m 755 "$gates"
    vm_on a 'rm -rf /tmp/files /tmp/run; mkdir /tmp/files'
    command="cd /tmp/files; $2 cairn run --$3 -n 1 --dir /tmp/run --interval off -- $tools/$program $gates 3 ${*:4}"
    vm_begin a "$command"
}

expect_guest_files() {
    local writer lines
    for writer in "${writers[@]}"; do
        lines=$(vm_on a "uniq -c /tmp/files/$writer.0" | xargs)
        [ "$lines" = "200 1 200 2 200 3" ] || fail "$what: $writer has $lines"
    done
}

survives() {
    what=
    start "$@"
    await_text_midway "$out" '^phase 1:'
    vm_on a 'cairn snapshot /tmp/run' >/dev/null || give_up "$what: no snapshot"
    : >"$gates/1"
    await_text_midway "$out" '^phase 2:'
    vm_on a "kill -KILL \$(grep -lx 'site_confined.*' /proc/[0-9]*/comm | cut -d/ -f3)"
    touch "$gates"/{2,3}
    finish
    expect_code 0 "$what"
    expect_text "$err" 'restarted from snapshot' "$what"
    expect_no_text "$err" 'cannot be (saved|recorded|traced)' "$what"
    expect_guest_files
}

is_refused() {
    what=
    start "$@"
    finish
    expect_code 1 "$what"
    expect_text "$err" "kernel.yama.ptrace_scope is $scope.*(resume on a host|use scope 1)" "$what"
}

set_scope() {
    scope=$1
    vm_root a "echo $scope >/proc/sys/kernel/yama/ptrace_scope" || give_up "the guest has no Yama"
}

vm_files=(tests/preload_linux_4_18.so)
vm_boot a
set_scope 1
survives "children" '' undo-files rank child spawned orphan
survives "without a listener" "LD_PRELOAD=$tools/preload_linux_4_18.so" undo-files rank orphan
survives "raw handlers" CONFINED_RAW=1 transparent rank child spawned orphan
survives "translated ids" 'CONFINED_RAW=1 CAIRN_PID_NAMESPACE=0' transparent rank orphan
set_scope 2
survives "translated ids" CAIRN_PID_NAMESPACE=0 transparent rank child spawned orphan
is_refused "a child" '' undo-files spawned
set_scope 3
survives "children" '' transparent rank child spawned orphan
survives "the rank alone" '' undo-files rank
is_refused "a raw handler" CONFINED_RAW=1 transparent rank
vm_cost
report
