#!/usr/bin/env bash
# wide
# covers: src/transparent/journal src/command/supervisor/restart
# --from N under --transparent: the program's files go back too, or nothing does.
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

make_reference 2

afresh "a kept snapshot holds the journal, beyond the end of the run"
begin_transparent -n 2 --interval off --keep 1 -- "${steps[@]}"
reach 2 && take_snapshot
"${as_user[@]}" "$cairn" keep "$dir" >"$room/kept" 2>&1
expect_text "$room/kept" "journal of the program's files is kept" "$what"
reach 3 && take_snapshot
reach 4 && take_snapshot
expect_completion

what="a changed file keeps the run as it was"
cp -p "$work/log.0" "$room/log" && printf X | dd of="$work/log.0" conv=notrunc status=none
run_cairn resume "$dir" --from 1
expect_code 66 "$what"
expect_text "$err" 'the run has not gone back' "$what"
expect_text "$dir/run.json" '"finished": true' "$what"
[ "$(newest_snapshot)" -eq 3 ] || fail "$what: snapshot 3 is not in place"
cp -p "$room/log" "$work/log.0"

what="the files go back"
rm "$gates"/[3-9]
begin_transparent -n 2 --interval off --from 1 -- "${steps[@]}"
await_text "$out" '^phase 3:'
[ $((2 * $(wc -l <"$work/log.0"))) -eq "$(wc -l <"$room/reference/log.0")" ] || fail "$what: not half of log.0 is left"
open_gates && finish
expect_code 0 "$what"
diff -rq "$room/reference" "$work" || fail "$what: the files differ"

what="they cannot go forward, and the run cannot be branched"
cp "$dir/run.json" "$room/before"
run_cairn resume "$dir" --from 3
expect_code 66 "$what"
expect_text "$err" 'rolled back to an older snapshot before. Nothing was changed' "$what"
cmp "$dir/run.json" "$room/before" || fail "$what: run.json has changed"
run_cairn keep "$dir" 3
expect_text "$err" 'warning: the run cannot go back to it' "$what"
run_cairn run --dir "$room/state/new" --from "$dir" -- "${steps[@]}"
expect_code 2 "$what"
expect_text "$err" 'protects no state' "$what"
run_cairn run --dir "$room/state/new" --from "$dir" -- "$jobs/heat"
expect_code 2 "$what"
expect_text "$err" 'a run with --transparent cannot be branched' "$what"
report
