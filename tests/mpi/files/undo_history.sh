#!/usr/bin/env bash
# wide
# covers: src/transparent/undo_files src/transparent/journal src/command/supervisor/restart
# --undo-files when a run goes back, is extended or branched, and when its newest snapshot is damaged.
in_memory=yes
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"
writer=$tools/layer_writer
# The ranks' exact output stands for all that was shown, since steps are shown again.
take_exact_output() {
    cat "$PWD".dir/transparent/*/output/rank-* >"$PWD.out"
}
reference plain 2 "$writer" 60

echo "- a damaged snapshot"
enter run
EVENTS=stop@20, undoing --keep 100 --interval 0 -- "$writer" 40
expect_code 85 "a stop"
snapshots=("$PWD".dir/snapshots/*)
[ "${#snapshots[@]}" -ge 2 ] || give_up "fewer than two snapshots"
printf damage | dd of="${snapshots[-1]}/process-000001.h5" bs=1 seek=2000 conv=notrunc status=none
undoing --keep 100 -- "$writer" 40
expect_code 0 "a damaged snapshot"
expect_text "$err" "not used" "a damaged snapshot"

old=${snapshots[0]##*/}
cp -a "${snapshots[0]}" "$room/old"

echo "- going back in a finished run, and extending it from its final snapshot"
run "$cairn" resume "$PWD.dir" --from "$((10#${snapshots[0]##*/}))" --keep 1 --final-snapshot
expect_code 0 "going back"
expect_text "$out" "^step 39" "the steps are shown again"
cp -a . "$room/short"

# refuses STATUS MESSAGE COMMAND...: the files, the snapshots and the history of the run stay as they are.
described=run
describe_run() {
    (cd "$room/$described.dir" && cat run.json invocation.json log/events.jsonl &&
        ls transparent && find snapshots | sort)
    cksum "$room/$described"/*.0
}
refuses() {
    describe_run >"$room/before"
    run "${@:3}"
    expect_code "$1" "$2"
    expect_text "$err" "$2" "${*:3}"
    describe_run | diff "$room/before" - >"$room/diff" || fail "$2: the run has changed: $(head -n 6 "$room/diff")"
}
branch=("$cairn" run --dir "$room/branch.dir" --from "$PWD.dir" -- "$writer" 60)
refuses 2 "whose output a branch would overwrite" "${branch[@]}"
# The program rejects files that are ahead of the snapshot. Those that it has opened are put back.
refuses 5 "an undisturbed run has failed" "$cairn" rehearse --from "$PWD.dir" -- "$writer" 60
enter linked
ln -sf "$room/run/series.0" .
refuses 3 "is output of the run that snapshot .* is from" "${branch[@]}"
refuses 2 "only in its working directory" "$cairn" run --dir "$room/run.dir" --from "$room/run.dir" -- "$writer" 60
cd "$room/run" || exit
diff -r "$room/short" . >"$room/diff" || fail "the branch has changed the files of its source"

run "$cairn" run --dir "$PWD.dir" --from "$PWD.dir" --interval 0.03 --kill 1@85% -- "$writer" 60
expect_text "$err" "restarted from snapshot .*step 39" "the final snapshot"
take_exact_output
expect_same plain "an extended run"

echo "- a snapshot that the journal no longer reaches"
mv "$room/old" "$PWD.dir/snapshots/$old"
refuses 66 "cannot go back to snapshot" "$cairn" run --dir "$PWD.dir" --from "$PWD.dir/snapshots/$old" -- "$writer" 70

echo "- a branch in another directory"
enter branch
undoing --start-over --from "$room/run.dir" -- "$writer" 80
expect_code 0 "a branch"
expect_text "$err" "has no record of this run's files" "a branch"
expect_text series.0 "^step 79" "a branch"
diff -r "$room/plain" "$room/run" >"$room/diff" || fail "the branch has changed the files of its source"

echo "- a final snapshot at the safe point of an ordinary one"
enter twice
CAIRN_PLAN="0 0 0 9 1000" undoing --final-snapshot --interval off --keep 1 -- "$writer" 10
run "$cairn" resume "$PWD.dir" --from-finished -- "$writer" 60
take_exact_output
expect_same plain "a final snapshot at the safe point of an ordinary one"

echo "- a kept snapshot after two extensions"
enter kept
described=kept
undoing --final-snapshot --interval off -- "$writer" 10
"$cairn" keep "$PWD.dir" 1 >/dev/null || fail "cairn keep"
run "$cairn" resume "$PWD.dir" --from-finished -- "$writer" 20
run "$cairn" resume "$PWD.dir" --from-finished -- "$writer" 30
expect_code 0 "the second extension"
again=("$cairn" run --dir "$PWD.dir" --from "$PWD.dir/snapshots/1" -- "$writer" 60)
cp -p series.0 "$room/series.0" && echo edited >>series.0
refuses 66 "the earlier one is in place again" "${again[@]}"
cp -p "$room/series.0" series.0
run "${again[@]}"
take_exact_output
expect_same plain "a kept snapshot of an earlier run"
report
