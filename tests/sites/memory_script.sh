#!/usr/bin/env bash
# covers: src/transparent/companion/crash.c src/transparent/companion/program.c
# covers: src/transparent/image/agent/shield.c
# A job script whose commands exceed the limit of a real control group every time. Each is tried
# twice, and then the script sees the status that it would see without Cairn.
# shellcheck source=tests/sites/memory_common.sh
. "$(dirname "$0")/memory_common.sh"

cat >"$room/job.sh" <<'SCRIPT'
#!/bin/bash
dd if=/dev/zero of=/dev/null bs=1G count=1
echo "serial: $?"
mpirun -n 1 dd if=/dev/zero of=/dev/null bs=1G count=1
echo "step: $?"
mpirun -n 1 sh -c 'dd if=/dev/zero of=/dev/null bs=1G count=1; echo "in a wrapper: $?"'
echo "wrapper: $?"
SCRIPT

what="commands that never fit"
new_group 300
cd "$room" || exit
run "${limited[@]}" "$cairn" run --transparent --script --dir "$room/dir" -- bash job.sh
expect_code 0 "$what"
printf '%s\n' 'serial: 137' 'step: 137' 'in a wrapper: 137' 'wrapper: 0' | diff - "$out" || fail "$what: other statuses"
expect_kills 6
report
