#!/usr/bin/env bash
# --from N, `cairn keep` and `cairn prune --aside`.
# shellcheck source=tests/mpi/snapshots/phases.bash
. "$(dirname "$0")/phases.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

next "a damaged part is found before the files go back"
PHASES_FAULT='stop 3' phases_in "$room/journal" -n 2 -- 4
printf damage | dd of="$room/journal/snapshots/000001/process-000001.h5" bs=1 seek=3000 conv=notrunc status=none
run "$cairn" resume "$room/journal" --from 1
expect_code 66 "$what"
run "$cairn" resume "$room/journal"
expect_answer 1111 2
journal=(--no-undo-files)

next "a kept snapshot outlives the job's pruning, and does not count"
PHASES_FAULT='stop 3' phases_in "$dir" -- 6
run "$cairn" keep "$dir" 1
expect_text "$out" '^kept 000001$' "$what"
run "$cairn" resume "$dir"
expect_answer 111111 2
expect_snapshots "$dir" '6 5 1k'
run "$cairn" list "$dir"
expect_text "$out" '000001 .*\(kept\)$' "$what"

next "refusals change nothing"
cp "$dir/run.json" "$room/before"
run "$cairn" resume "$dir" --from 3
expect_code 66 "$what"
expect_text "$err" 'has no snapshot 3' "$what"
phases_in "$dir" --from 5 -- 7
expect_code 2 "$what"
expect_text "$err" "different arguments; .* --from $dir/snapshots/000005" "$what"
phases_in "$dir" --from 5 --start-over -- 6
expect_code 2 "$what"
run "$cairn" keep "$dir" 3
expect_code 1 "$what"
cmp "$dir/run.json" "$room/before" || fail "$what: run.json has changed"

next "a damaged snapshot: the run stays as it was, whether the supervisor or a rank finds that"
phases_in "$room/damaged" -n 2 -- 2
for damage in '1:the run has not gone back' '0:the snapshot cannot be used: .*checksum'; do
    printf damage |
        dd of="$room/damaged/snapshots/000001/process-00000${damage%%:*}.h5" bs=1 seek=3000 conv=notrunc status=none
    run "$cairn" resume "$room/damaged" --from 1
    expect_code 66 "$what"
    expect_text "$err" "${damage#*:}" "$what"
    run "$cairn" keep "$room/damaged" 1
    expect_code 66 "$what: keep"
    expect_snapshots "$room/damaged" '2 1'
    expect_text "$room/damaged/run.json" '"finished": true' "$what"
done

next "back in a finished run: no number is used again"
rm "$dir/last-number"
PHASES_FAULT='stop 3' run "$cairn" resume "$dir" --from 1
expect_text "$err" 'snapshots 5 to 6 are set aside; --from 6 returns there' "$what"
expect_text "$err" 'restarted from snapshot 1 ' "$what"
expect_text "$dir/log/events.jsonl" '"event":"went_back"' "$what"
expect_no_text "$err" 'no longer in' "$what"
expect_snapshots "$dir" '7 6a 5a 1k'
run "$cairn" verify "$dir" 5
expect_code 0 "$what"

next "forward to one that is set aside, which a new consensus log has never seen"
rm -r "$dir/consensus"
PHASES_FAULT='stop 3' run "$cairn" resume "$dir"
expect_text "$err" 'restarted from snapshot 7 ' "$what"
run "$cairn" resume "$dir" --from 6
expect_answer 111111 6
expect_snapshots "$dir" '7a 6 5a 1k'

next "killed before a snapshot was moved, and continued by a plain mpirun"
PHASES_FAULT='stop 2' run "$cairn" resume "$dir" --from 1
mv "$dir"/set-aside/snapshots/00000[67] "$dir/snapshots/"
rm "$dir/snapshots/000007/snapshot.h5" # it would be rebuilt
expect_snapshots "$dir" '7a 6a 5a 1k'
run "$cairn" prune --keep 1 "$dir"
expect_text "$err" 'snapshot 000005 stays: it is set aside' "$what"
CAIRN_DIR=$dir CAIRN_INTERVAL=off run mpirun "${raw[@]}" -n 1 "$phases" 3
expect_answer 111 1
expect_snapshots "$dir" '9 8 7a 6a 5a 1k'

next "a new run and cairn prune leave the kept ones"
run "$cairn" keep "$dir/set-aside/snapshots/000005"
phases_in "$dir" -- 2
run "$cairn" prune --aside "$dir"
expect_snapshots "$dir" '11 10 9 5ka 1k'
run "$cairn" resume "$dir" --from 1
expect_code 2 "$what"
expect_text "$err" 'of an earlier run' "$what"
run "$cairn" keep --release "$dir" 1
run "$cairn" prune "$dir"
expect_snapshots "$dir" '11 10 9 5ka'

next "a requeued Slurm job goes back only once"
requeued() {
    SLURM_JOB_ID=7 SLURM_RESTART_COUNT=$1 phases_in "$dir" --hostfile "$room/hosts" --from 10 -- 2
}
echo 'localhost slots=1' >"$room/hosts"
requeued 0
expect_answer 11 10
sed -i 's/"finished": true/"finished": false/' "$dir/run.json" # as if it had been cut short
requeued 1
expect_answer 11 12

next "a local snapshot that the run has gone back from is not used"
dir=$room/levels
heat=("$jobs/heat" --size 64 --steps 400 --work 1000)
newest_local() {
    local newest
    newest=$(find "$room/local" -name '0*' -printf '%f\n' | sort | tail -n 1)
    echo "$((10#${newest:-0}))"
}
has_newer_local() {
    has_committed "$dir" && [ "$(newest_local)" -gt "$((10#$(committed "$dir") + 2))" ]
}
mkdir "$room/local"
begin_lasting 1000 "$cairn" run -n 1 --dir "$dir" --interval shared=1000,local=0.02 --local "$room/local" \
    --restarts 0 -- "${heat[@]}"
until_true 20 rank_shows "$dir" 0 'phase running' && kill -USR1 "$pid"
until_true 20 has_newer_local || give_up "$what: no local snapshot"
must_kill "$(rank_pid "$dir" 0)" && finish
number=$((10#$(committed "$dir")))
[ "$((10#$(tail -n 1 "$dir/last-number")))" -ge "$(newest_local)" ] || fail "$what: last-number lacks the newest one"
run "$cairn" resume "$dir" --from "$number"
expect_code 0 "$what"
expect_text "$err" "restarted from snapshot $number " "$what"
report
