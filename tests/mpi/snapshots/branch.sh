#!/usr/bin/env bash
# --from PATH: a new run that begins with a snapshot of another one.
# shellcheck source=tests/mpi/snapshots/phases.bash
. "$(dirname "$0")/phases.bash"
new=$room/new

listing() {
    find "$1" -printf '%p %s %T@\n' | sort
}

next "other arguments; the source is only read"
phases_in "$dir" --keep 3 -- 3
listing "$dir" >"$room/before"
PHASES_FAULT='stop 4' phases_in "$new" --from "$dir/snapshots/2" -- 5 7
expect_text "$err" "a new run starts in $new, from snapshot 2 of $dir$" "$what"
expect_text "$err" "warning: this is the working directory of the run in $dir" "$what"
expect_no_text "$err" 'consensus is missing' "$what"
expect_text "$new/log/events.jsonl" '"event":"branched"' "$what"
listing "$dir" | diff "$room/before" - || fail "$what: the source has changed"

next "another snapshot or other arguments would discard its work"
phases_in "$new" --from "$dir/snapshots/000001" -- 5 7
expect_code 2 "$what"
expect_text "$err" 'did not begin with this snapshot' "$what"
phases_in "$new" --from "$dir/snapshots/2" -- 5 8
expect_code 2 "$what"

next "the same command resumes, also when the source is gone"
mv "$dir" "$room/moved"
phases_in "$new" --from "$dir/snapshots/2" -- 5 7
expect_answer 11777 3
mv "$room/moved" "$dir"

next "a finished run is extended in its own directory"
phases_in "$new" --from "$new" -- 6 2
expect_answer 117772 5

next "a branch that has lost its snapshots does not start from the beginning"
PHASES_FAULT='stop 4' phases_in "$room/lost" --from "$dir" -- 4 2
rm -r "$room/lost/snapshots"
run "$cairn" resume "$room/lost"
expect_code 66 "$what"
phases_in "$room/lost" --from "$dir" -- 4 2
expect_answer 1112 3

next "refusals"
phases_in "$room/none" --from "$dir/snapshots/9" -- 5
expect_code 66 "$what"
expect_text "$err" 'has no snapshot 9' "$what"
phases_in "$room/none" --from "$room/nowhere" -- 5
expect_code 2 "$what"
phases_in "$room/none" --transparent --from "$dir" -- 5
expect_text "$err" '--from PATH does not work with snapshots of whole processes' "$what"
run "$cairn" run -n 2 --dir "$room/none" --from "$dir" -- "$tools/plain_ring" 1
expect_code 2 "$what"
expect_text "$err" 'protects no state, so it cannot start from a snapshot' "$what"
[ ! -e "$room/none/run.json" ] || fail "$what: a run was begun"

next "incremental host files on another file system, and a kill in the middle of the copy"
heat=("$jobs/heat" --size 256)
run "$jobs/heat" --size 256 --steps 400
cp "$out" "$room/expected"
dir=$room/heat
has_three() { # snapshot 3 itself is soon pruned
    local newest
    newest=$(committed "$dir")
    [ "$((10#${newest:-0}))" -ge 3 ]
}
begin_lasting 1000 "$cairn" run -n 2 --dir "$dir" --interval 0.02 --files host --incremental -- \
    "${heat[@]}" --steps 300 --work 1000
until_true 20 has_three || give_up "$what: no snapshot"
kill -TERM "$pid" && finish
far=$(mktemp -d "$outside/cairn-test-XXXXXX")
clean_up_more() {
    rm -rf "$far"
}
[ "$(id -u)" -ne 0 ] || chown -R 65534 "$dir" # a colleague's
branch=("$cairn" run -n 3 --dir "$far" --incremental --from "$dir" -- "${heat[@]}" --steps 400)
begin_gated '*/incoming/*/snapshot.h5' "${branch[@]}"
until_true 20 compgen -G "$far/incoming/snapshots/*/snapshot.h5" || give_up "$what: no copy"
must_kill "$pid" && finish
run "${branch[@]}"
expect_code 0 "$what"
expect_text "$err" "restarted from snapshot $((10#$(committed "$dir"))) " "$what"
cmp "$out" "$room/expected" || fail "$what: the answer differs"
[ ! -e "$far/incoming" ] || fail "$what: the first copy is left"

next "without -n a branch has the ranks of its snapshot"
run "$cairn" run -n 3 --dir "$room/three" --final-snapshot -- "${heat[@]}" --steps 5
run "$cairn" run --dir "$room/more" --from "$room/three" -- "${heat[@]}" --steps 9
expect_code 0 "$what"
expect_text "$room/more/invocation.json" '"ranks": ?3' "$what"
report
