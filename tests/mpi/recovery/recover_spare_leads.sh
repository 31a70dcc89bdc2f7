#!/usr/bin/env bash
# timeout: 120
# Rank 0 is killed, and the other voters are spares, so one of them leads. It has restored nothing,
# and has no heartbeat. Across hosts, mpirun does not exit by itself after such a failure.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
use_named_hosts
printf 'stone slots=4\nmoss slots=4\n' >"$room/hosts"
dir=$room/dir
heat=("$jobs/heat" --size 120 --steps 300)

# start OPTION...: returns when all ranks compute.
start() {
    LINGER_TIMES=1500 begin_lasting 100 "$cairn" run --dir "$dir" --hostfile "$room/hosts" \
        --mpirun-args '--map-by node' -n "$ranks" --spares 3 --interval off "$@" -- "${heat[@]}" --work 100
    until_true 30 ranks_show "$dir" "$ranks" 'phase running .* step [0-9]' || give_up "$what: no start"
}

run "$cairn" run --quiet --dir "$dir" -n 1 --interval off -- "${heat[@]}"
expect_code 0 "undisturbed"
mv "$out" "$room/expected" && rm -r "$dir"

for ranks in 1 2; do
    what="-n $ranks without a snapshot: the spare ends the launch"
    echo "- $what"
    start --restarts 0
    must_kill "$(rank_pid "$dir" 0)"
    finish
    expect_code 69 "$what"
    expect_text "$err" 'rank 0 is lost, and no snapshot is committed' "$what"
    rm -r "$dir"
done

what="after a relaunch, all roll back in place to the snapshot from which it began"
echo "- $what"
start
"$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
must_kill "$(mpirun_of "$pid")"
until_true 30 ranks_show "$dir" 2 'launch 1 .* phase running .* step [0-9]' || give_up "$what: no relaunch"
must_kill "$(rank_pid "$dir" 0)"
let_go
finish
expect_code 0 "$what"
expect_text "$err" '^cairn: rank 0 recovered in place on a spare from snapshot 1' "$what"
expect_text "$err" 'done in .* 1 restart' "$what"
cmp -s "$out" "$room/expected" || show=$out fail "$what: other output"
report
