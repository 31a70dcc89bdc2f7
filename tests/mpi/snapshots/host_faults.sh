#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/rank/snapshot/storage src/protocols/snapshot src/foundation/sealed
# --files host when ranks die and disks fill up in each step of writing a file, with relaunches and with
# replacements on other hosts; and local snapshots that are flushed to DIR.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=blocks.bash
. "$(dirname "$0")/blocks.bash"

use_named_hosts
blocks=(240 512 30 10)
make_reference

# expect_struck WHAT: every entry of $strikes has struck, and no temporary file is left.
expect_struck() {
    local entry entries
    IFS=, read -ra entries <<<"$strikes"
    for entry in "${entries[@]}"; do
        [ -f "$struck/$entry" ] || fail "$1: '$entry' has not struck"
    done
    [ -z "$(find "$dir/snapshots" -name '*.tmp')" ] || fail "$1: temporary files are left"
    run "$cairn" verify "$dir"
    expect_code 0 "$1: verify"
}

echo "- relaunches after deaths while laying out, filling and finishing"
strikes='0 open 2 kill,1 open 4 kill,2 close 6 kill,0 rename 8 kill'
on 3 --files host
expect_answer "relaunches"
expect_deaths 4 "relaunches"
expect_struck "relaunches"

echo "- failed writes: the attempt ends on all ranks, and a full disk is reported as such"
printf 'one slots=2\ntwo slots=2\n' >"$room/hosts"
rm -rf "$dir"
strikes='2 open 3 full,3 close 5 full,2 sync 6 full,2 rename 7 full,1 open 8 remove'
on 4 --files host --hostfile "$room/hosts" --keep 100
expect_answer "failed writes"
expect_text "$err" '10 attempts, 5 committed, 5 abandoned' "failed writes"
expect_text "$err" 'is full: removed snapshot 1 ' "failed writes"
expect_text "$err" 'snapshot 8 not written: .*host-000000.h5.tmp' "a file that was removed"
expect_struck "failed writes"

echo "- a launch that is superseded after the layout does not write: the name may be a later launch's"
rm -rf "$dir" && mkdir "$dir" && cp "$room/reference/run.json" "$dir/later.json"
strikes='0 open 1 supersede,0 close 1 kill,1 open 1 kill'
on 2 --files host --restarts 0
expect_text "$err" 'was superseded' "superseded"
[ "$(cd "$struck" && echo [01]*)" = '0 open 1 supersede' ] || fail "a superseded rank has written: $(ls "$struck")"

case $(mpirun --version 2>/dev/null) in
*'(Open MPI) 5.'*) left_out "recovery in place across hosts with Open MPI 5" ;;
*)
    echo "- a member, a leader and the coordinator are replaced on another host"
    printf 'one slots=2\ntwo slots=3\nthree slots=3\n' >"$room/hosts"
    rm -rf "$dir"
    strikes='3 close 3 kill,2 rename 6 kill,0 open 9 kill'
    on 5 --files host --incremental --hostfile "$room/hosts" --spares 3 --hang-timeout "$patience"
    expect_answer "in place"
    expect_deaths 3 "in place"
    expect_no_text "$err" '; restart ' "in place"
    expect_struck "in place"
    last=$dir/snapshots/$(committed "$dir")
    [ "$(cd "$last" && echo host-*)" = 'host-000000.h5 host-000001.h5 host-000004.h5' ] ||
        fail "in place: $(ls "$last")"
    expect_array "$last" 10
    ;;
esac
strikes=

if small_disk 8m; then
    echo "- a full disk"
    dir=$room/small/dir on 2 --files host --keep 100
    expect_answer "a full disk"
    expect_text "$err" 'is full: removed snapshot' "a full disk"
    expect_text "$err" 'step 10 snapshot|step 9 snapshot' "snapshots go on"
    cat /dev/zero >"$room/small/filler" 2>/dev/null
    run "$cairn" stop "$room/small/dir"
    expect_code 0 "a request to stop on a full disk"
fi

echo "- local snapshots"
job=("$jobs/heat" --size 240 --steps 300 --work 1000)
printf 'one slots=3\ntwo slots=3\n' >"$room/hosts"
levels=("$cairn" run --dir "$dir" -n 6 --hostfile "$room/hosts" --files host --incremental --local "$room/local"
    --interval 'local=0.1,flush=0.2')
rm -rf "$dir" && mkdir "$room/local"
run "$cairn" run --quiet --dir "$room/plain" -n 1 --interval off -- "${job[@]}"
cp "$out" "$room/expected"
flushed_twice() {
    [ "$(compgen -G "$dir/snapshots/*/snapshot.h5" | wc -l)" -ge 2 ]
}
begin_lasting 1000 "${levels[@]}" --restarts 0 -- "${job[@]}"
until_true 30 flushed_twice || give_up "nothing was flushed"
must_kill "$(rank_pid "$dir" 0)"
finish
expect_code 69 "killed"
run "$cairn" verify "$dir"
expect_code 0 "flushed snapshots"
run "$cairn" list "$dir"
expect_text "$out" '6 of 6 parts' "local snapshots"
rm -rf "$dir/snapshots"
# Uncommitted files under the names of another placement, as a killed launch leaves them.
for directory in "$room"/local/cairn-*/*; do
    for host in 1 2 4 5; do
        cp "$room/reference/snapshots/000001/process-000000.h5" "$directory/host-00000$host.h5"
    done
done
run "${levels[@]}" -- "${job[@]}"
expect_answer "local snapshots" '[0-9]+'
expect_text "$err" 'from node-local storage' "local snapshots"
[ -z "$(ls "$room/local")" ] || fail "local files are left: $(find "$room/local")"
report
