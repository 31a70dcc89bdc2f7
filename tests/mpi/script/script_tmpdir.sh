#!/bin/bash
# A script finds none of Cairn's files in its TMPDIR, and may empty or remove that while a step
# runs.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

write_job <<'EOF'
echo 1 >"$TMPDIR/result"
mpirun -n 1 sh -c "$gated" step &
until [ -L "$1" ]; do sleep 0.05; done
mkdir back && cp -r "$TMPDIR"/* back && ls -A back >listed
rm -rf "$TMPDIR" && echo removed
ls -A /tmp /dev/shm | grep '^cairn-mpi-[0-9a-f]\{16\}$' >>listed
wait
EOF
what="a TMPDIR of the job"
scratch=$(mktemp -d /tmp/job-XXXX) && give "$scratch"
TMPDIR=$scratch begin_transparent --interval off -- "$job" "$room/gate"
await_text "$out" 'step begins'
# The script's own mpirun, which places the ranks, has its files there as it would without Cairn.
await "the end of the survey" test ! -e "$scratch/ompi.$(hostname -s).$(stat -c %u "$scratch")"
ln -s open "$room/gate"
await_text "$out" removed
in_step 1 take_snapshot
in_step 1 kill_program 0
await "the relaunch" has_step_events 1 failure 1
open_ranks
finish
expect_code 0 "$what"
expect_lines "$out" "$what" 'step begins' removed 'step ends'
expect_lines "$work/listed" "$what" result
[ ! -e "$scratch" ] || fail "$what: Cairn has made it again"
rm -rf "$scratch"
report
