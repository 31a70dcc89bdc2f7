#!/usr/bin/env bash
# Power cuts at the moments that matter: just after a snapshot, a stop and the end, and during and
# just after a rollback. CI runs a selection, and `all` each case on both file systems.
# long: all
# timeout: 900
# covers: src/transparent/journal src/foundation/os src/foundation/rundir src/protocols/snapshot
# covers: src/command/supervisor/restart tests/sites/powercut.c
# main
# shellcheck source=tests/sites/power_common.sh
. "$(dirname "$0")/power_common.sh"

after_snapshot() {
    choose "$mode" mover "$gates" "$@"
    run_to_gate_2
    ask_for_snapshot "$dir"
    [ $# -gt 0 ] || [ ! -e "$SYNCS/syncfs" ] || fail "$what: the whole file system was synced"
    power_cut
    rm "$gates/2"
    on_host "${appending[@]}" "${job[@]}"
    expect_text "$err" "restarted from snapshot $snapshot\b" "$what"
    expect_exact
    cmp -s "$wanted/output" "$mnt/printed" || show=$mnt/printed fail "$what: standard output differs"
}

after_stop() {
    choose "$mode" mover "$gates"
    run_to_gate_2
    "$cairn" stop "$dir" >/dev/null 2>&1
    finish
    expect_code 85 "$what"
    power_cut
    rm "$gates/2"
    on_host "${appending[@]}" "${job[@]}"
    expect_exact
    cmp -s "$wanted/output" "$mnt/printed" || show=$mnt/printed fail "$what: standard output differs"
}

# The changes after the snapshot are on the disk, so each step of the rollback can be lost.
in_rollback() {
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
    await_on_host 'restarted from snapshot'
    until_true 60 ranks_show "$dir" 2 running
    power_cut
    rm "$gates"/*
    on_host "${job[@]}"
    expect_exact
}

# MPI_Abort with status 0 finishes a transparent run.
after_abort() {
    choose "$mode" mover "$gates" abort
    on_host "${job[@]}"
    rm -f {"$wanted","$mnt"}/out/{result,at-exit}
    expect_exact
}

after_snapshot_and_end() {
    choose named churn 4 0 0 "$gates"
    touch "$gates/2"
    boot "${job[@]}"
    await_on_host 'gate 2'
    ask_for_snapshot "$dir"
    power_cut
    rm "$gates/2"
    on_host "${appending[@]}" "${job[@]}"
    expect_code 0 "$what"
    expect_text "$err" "restarted from snapshot $snapshot\b" "$what"
    power_cut
    expect_text "$dir/run.json" '"finished": true' "$what"
    [ "$(tail -n 1 "$mnt/printed")" = "$(tail -n 1 "$wanted/output")" ] || fail "$what: the answer differs"
}

# The snapshot syncs its files as a group. The job fails if it finds one of those after it again.
# The user's file has the next name of a series, and stays.
many_files() {
    # shellcheck disable=SC2016 # for the job's shell
    local script='set -eC; gate() { echo "gate $1" >&2; while [ -e "$0/$1" ]; do sleep 0.1; done; }
        fill() { for i in $(seq 200); do echo "$1$i" >"$1$i"; done; }
        mkdir out; fill out/a; gate 1
        mkdir out/new; mv out/a1 out/new; echo b >out/new/b; mv out/new/b out; fill out/b
        mkdir out/new/deep; fill out/new/deep/c; sync out/new/deep; gate 2'
    job=("$cairn" run -n 1 --dir "$dir" --interval off --transparent -- sh -c "$script" "$gates")
    mkdir "$room/wanted"
    env -C "$room/wanted" sh -c "$script" "$gates" 2>/dev/null
    run_to_gate_2
    power_cut
    echo mine | tee "$mnt/out/b201" >"$room/wanted/out/b201"
    rm "$gates/2"
    on_host "${job[@]}"
    expect_code 0 "$what"
    diff -rq "$room/wanted/out" "$mnt/out" >"$room/difference" 2>&1 ||
        show=$room/difference fail "$what: the files differ"
}

# A command without a launcher writes its file itself, and patches it if there is an argument.
# shellcheck disable=SC2016 # for the inner shells
own_file() {
    local script='gate() { echo "gate $1" >&2; while [ -e "$0/$1" ]; do sleep 0.1; done; }
        seq 50000; gate 1; seq 70000; '"${1:+printf x 1<>/dev/stdout;}"' gate 2; seq 9'
    job=("$cairn" --dir "$dir" --interval off sh -c "$script" "$gates")
    sh -c "$script" "$gates" >"$room/wanted" 2>/dev/null
    appending=(bash -c '"$@" >printed' shell)
    run_to_gate_2
    power_cut
    rm "$gates/2"
    on_host bash -c '"$@" >>printed' shell "${job[@]}"
    expect_code 0 "$what"
    power_cut 0
    cmp "$room/wanted" "$mnt/printed" || fail "$what: the file differs"
}

run_if_case "$@"
if [ "${1-}" = all ]; then
    for fs in ext4 xfs; do
        side_by_side "$fs named after_snapshot_and_end" "$fs transparent "{after_abort,many_files} \
            "$fs serial own_file"{," patched"} \
            "$fs "{undo,transparent}" "{after_snapshot,"after_snapshot other",after_stop,in_rollback}
    done
else
    side_by_side "ext4 undo after_snapshot" "ext4 undo in_rollback" "xfs undo after_stop" \
        "xfs transparent after_snapshot other" "ext4 transparent after_abort" "xfs named after_snapshot_and_end" \
        "ext4 transparent many_files" "ext4 serial own_file"
fi
report
