#!/usr/bin/env bash
# A moved run gets back a file outside its directory, which it has removed since its snapshot.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

export data=$room/home/data open=$room/open
write_job <<'EOF'
echo kept >"$data"
echo written
until [ -e "$open.1" ]; do sleep 0.05; done
cat "$data" >result && rm "$data"
echo removed
until [ -e "$open.2" ]; do sleep 0.05; done
EOF
dir=$work/run
begin_transparent --script --interval off -- "$job"
await_text "$out" written && take_snapshot
: >"$open.1"
await_text "$out" removed && kill_job
mv "$work" "$room/home/moved"
: >"$open.2"
run "${ordinary[@]}" env -C "$room/home/moved" "TEST_OWNER=$room" "$cairn" resume run
expect_code 0 "the resume"
expect_lines "$room/home/moved/result" "the contents of the removed file" kept
[ ! -e "$data" ] || fail "the file was not removed again"
report
