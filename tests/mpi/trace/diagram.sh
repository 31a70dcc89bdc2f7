#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/extras/viewers/page src/extras/viewers/export README.md
# The page of `cairn trace draw` opens on a snapshot that can be read, and no two of its labels
# overlap: for the README's commands, for 16 ranks and for an unmodified program.
# PICTURES=DIRECTORY saves screenshots, of which bank.png is docs/extras/snapshot.png.
in_memory=yes as_caller=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
if ! command -v node >/dev/null || ! command -v chromium >/dev/null; then
    skip "no node, or no browser"
fi
cd "$work" || exit 1

echo "- the README's commands"
grep -E '^cairn (run .*--trace|trace draw)' "$top/README.md" >"$room/readme.sh"
PATH=${cairn%/*}:$PATH run bash -e "$room/readme.sh"
expect_code 0 "the README's commands"

echo "- 16 ranks"
begin "$cairn" run --quiet -n 16 --dir many --trace --interval 0.2 -- "$jobs/bank" --transfers 1000000 --work 4000
until_true 60 has_committed many 2 || give_up "no snapshots of 16 ranks"
run "$cairn" stop many
wait "$pid"

echo "- an unmodified program, with a message in flight"
begin "${as_user[@]}" "$cairn" --dir "$dir" --trace --interval off mpirun --oversubscribe -n 3 \
    "$(reachable "$tools/plain_watched")" traffic
await_text "$out" '^paused$'
take_snapshot
touch more go
finish
expect_code 0 "an unmodified program"

echo "- a run without a snapshot"
run "$cairn" run --quiet -n 2 --dir none --trace --interval off -- "$jobs/bank" --transfers 500
expect_code 0 "a run without a snapshot"

ln -s "$dir" unmodified
for name in many unmodified none; do
    run "$cairn" trace draw --output $name.html $name
    expect_code 0 "drawing $name"
done
limit=200 run node "$top/tests/mpi/trace/diagram.mjs" "$cairn" bank:cairn-bank many:many unmodified:unmodified none:none
expect_code 0 "the diagrams in a browser"
cat "$out"
report
