#!/bin/bash
# A script that is restored alone keeps what it had open, although a step has changed, replaced or
# removed that since its snapshot. It also keeps a working directory that a step has removed.
# script_files.sh has the files that are open for writing, and foreign changes.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

what="inputs and directories"
gate=$room/gate
write_job <<'EOF'
results=$PWD
for name in grown renamed replaced removed; do seq 3 >$name; done
seq 300000 >large
exec 3<grown 4<renamed 5<replaced 6<removed 7<large 8<"$2"
for fd in 3 4 5 6; do read -r line <&$fd; done
mkdir doomed && exec 9<doomed && cd doomed
mpirun -n 1 sh -ec 'cd "$0"; echo 4 >>grown; echo end >>large; mv renamed renamed.1; echo 4 >>renamed.1
    echo new >new; mv new replaced; rm removed; rmdir doomed' "$results"
echo waiting
until [ -e "$1.1" ]; do read -rt 0.02 <> <(:); done
echo waiting
until [ -e "$1.2" ]; do read -rt 0.02 <> <(:); done
touch here 2>/dev/null || echo "no directory" >"$results/result"
for fd in 3 4 5 6; do xargs <&$fd; done >>"$results/result" 2>/dev/null
tail -n 1 <&7 >>"$results/result"
EOF

begin_transparent --interval off -- "$job" "$gate" "$room/out"
await_text "$out" waiting
kill_script
touch "$gate.1"
await_text "$out" waiting 2
take_snapshot
kill_job
touch "$gate.2"
run_transparent --interval off -- "$job" "$gate" "$room/out"
expect_code 0 "$what"
printf '%s\n' "no directory" "2 3 4" "2 3 4" "2 3" "2 3" end | diff - "$work/result" || fail "$what: the result differs"

what="listings omit the default DIR"
write_job <<'EOF'
mkdir -p case/cairn-job.sh case/.cairn
mpirun -n 1 true
shopt -s dotglob
echo */ && find . -mindepth 1 | LC_ALL=C sort | xargs
EOF
for dir in "$work/cairn-job.sh" "$work/.cairn/17"; do
    fresh
    run_transparent -- "$job"
    expect_code 0 "$what"
    expect_lines "$out" "$what" case/ './case ./case/.cairn ./case/cairn-job.sh'
done
report
