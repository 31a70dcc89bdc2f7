#!/usr/bin/env bash
# A moved run gets back a file outside its directory, which it has removed since its snapshot.
# A copy is inexact if it cannot follow an open file.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
need_user_namespaces

export data=$room/home/data open=$room/open
write_job <<'EOF'
echo kept >"$data"
echo written
until [ -e "$open.1" ]; do sleep 0.05; done
cat "$data" >result && rm "$data"
echo removed
until [ -e "$open.2" ]; do sleep 0.05; done
EOF

# move_to DIRECTORY
move_to() {
    fresh
    rm -f "$open".*
    dir=$work/run
    begin_transparent --script --interval off -- "$job"
    await_text "$out" written && take_snapshot
    : >"$open.1"
    await_text "$out" removed && kill_job
    mv "$work" "$1/moved"
    : >"$open.2"
    run "${ordinary[@]}" env -C "$1/moved" "TEST_OWNER=$room" "$cairn" resume run
    expect_code 0 "the resume in $1"
    expect_lines "$1/moved/result" "the contents of the removed file" kept
    [ ! -e "$data" ] || fail "the file was not removed again"
}

move_to "$room"
if small_disk 256m; then
    move_to "$room/small"
fi

what="a copy of a script whose open file a step has renamed"
write_job <<'EOF'
exec 3>>log
mpirun -n 1 sh -c 'mv log log.1; : >log'
echo renamed
until [ -e "$open.3" ]; do sleep 0.05; done
EOF
fresh
begin_transparent --script --interval off -- "$job"
await_text "$out" renamed && kill_job
cp -a "$work" "$room/copy"
: >"$open.3"
run "${ordinary[@]}" env -C "$room/copy" "TEST_OWNER=$room" "$cairn" resume run
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: .*/log, which this one has open' "$what"
report
