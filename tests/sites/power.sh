#!/usr/bin/env bash
# Power cuts at the moments that matter: just after a snapshot, a stop and the end, and during and
# just after a rollback. CI runs each mode on one file system, and `all` runs it on the other too.
# long: all
# timeout: 300
# shellcheck source=tests/sites/power_common.sh
. "$(dirname "$0")/power_common.sh"

# Runs the job with its standard output in a file on the disk, as a batch system does.
# shellcheck disable=SC2016 # for that shell
appending=(bash -c '"$@" >>printed' batch)

# The second snapshot depends on files that have changed their names since the first.
run_to_gate_2() {
    touch "$gates"/{1,2}
    boot "${appending[@]}" "${job[@]}"
    await 'gate 1'
    take_snapshot
    rm "$gates/1"
    await 'gate 2'
}

after_snapshot() {
    what="$fs, $mode${1:+, $1}: a cut after a snapshot"
    new_disk "$fs"
    choose "$mode" mover "$gates" "$@"
    run_to_gate_2
    take_snapshot
    [ $# -gt 0 ] || [ ! -e "$SYNCS/syncfs" ] || fail "$what: the whole file system was synced"
    power_cut
    rm "$gates/2"
    on_host "${appending[@]}" "${job[@]}"
    expect_text "$err" "restarted from snapshot $snapshot\b" "$what"
    expect_text "$err" 'printed was not synced' "$what"
    expect_exact
}

after_stop() {
    what="$fs, $mode: a cut after a stop"
    new_disk "$fs"
    choose "$mode" mover "$gates"
    run_to_gate_2
    "$cairn" stop "$dir" >/dev/null 2>&1
    finish
    expect_code 85 "$what"
    power_cut
    rm "$gates/2"
    on_host "${appending[@]}" "${job[@]}"
    expect_no_text "$err" 'was not synced' "$what"
    expect_exact
    cmp -s "$wanted/output" "$mnt/printed" || show=$mnt/printed fail "$what: standard output differs"
}

# The changes after the snapshot are on the disk, so each step of the rollback can be lost.
in_rollback() {
    what="$fs, $mode: cuts during and after a rollback"
    new_disk "$fs"
    choose "$mode" mover "$gates"
    run_to_gate_2
    sync -f "$mnt"
    power_cut
    echo "$mnt/out/*" >"$SYNCS/hold"
    touch "$gates/1"
    boot "${job[@]}"
    until_true 60 test -e "$SYNCS/held" || give_up "$what: the rollback syncs nothing"
    power_cut "$RANDOM"
    rm "$SYNCS/hold"
    boot "${job[@]}"
    await 'restarted from snapshot'
    until_true 60 ranks_show "$dir" 2 running
    power_cut
    rm "$gates"/*
    on_host "${job[@]}"
    expect_exact
}

after_abort() {
    what="$fs: a cut after MPI_Abort with status 0"
    new_disk "$fs"
    choose transparent mover "$gates" abort
    on_host "${job[@]}"
    rm -f {"$wanted","$mnt"}/out/{result,at-exit}
    expect_exact
}

named_state() {
    local heat=("$cairn" run -n 2 --dir "$dir" --interval 1000 --grace "$patience" -- "$jobs/heat" --size 64 --steps 300 --work 1000)
    what="$fs, named state"
    new_disk "$fs"
    LINGER=1000 LD_PRELOAD=$tools/preload_linger.so boot "${heat[@]}"
    until_true 60 ranks_show "$dir" 2 running
    take_snapshot
    power_cut
    on_host "${appending[@]}" "${heat[@]}"
    expect_code 0 "$what"
    expect_text "$err" "restarted from snapshot $snapshot\b" "$what"
    power_cut
    expect_text "$dir/run.json" '"finished": true' "$what"
    expect_text "$mnt/printed" '^steps +300' "$what: the answer"
}

if [ "${1-}" = all ]; then
    for fs in ext4 xfs; do
        for mode in undo transparent; do
            after_snapshot
            after_snapshot other
            after_stop
            in_rollback
        done
        after_abort
        named_state
    done
else
    fs=ext4 mode=undo
    after_snapshot
    in_rollback
    after_abort
    named_state
    fs=xfs
    after_stop
    mode=transparent
    after_snapshot other
fi
echo "$cuts cuts"
report
