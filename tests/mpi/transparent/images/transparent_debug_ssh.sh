#!/usr/bin/env bash
# shellcheck disable=SC2016 # for the inner shell
# covers: src/command/cli/debug
# Outside Slurm, `cairn debug` reaches the rank's host by ssh, for which the test has a stand-in.
as_caller=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=../debugged.bash
. "$(dirname "$0")/../debugged.bash"
command -v gdb >/dev/null || skip "there is no gdb"
use_named_hosts
what='gdb on another host'
work="$room/a case"
fresh
build_solver -O0
mkdir "$room/bin"
printf '%s\n' '#!/bin/sh' 'echo "ssh $1 $2" && cd / && exec sh -c "$3"' >"$room/bin/ssh"
chmod +x "$room/bin/ssh"

begin env -C "$work" "$cairn" --dir "$dir" mpirun --host near,far -n 2 ./solver
await_text "$out" waits 2
take_snapshot
touch "$work/gate"
finish
expect_code 139 "$what"
fingerprint "$work" "$dir" >"$work.before"
run env -C "$work" "PATH=$room/bin:$PATH" "$cairn" debug "$dir" --rank 1 -- \
    -batch -ex continue -ex up -ex 'print first + 1'
expect_text "$out" '^ssh -T far$' "$what"
expect_crash_shown "$out"
expect_text "$out" ' = 41$' "$what"
expect_unchanged "$work" "$dir"
report
