#!/usr/bin/env bash
# The kernel reports lost data only once. After a failed sync nothing is committed or finished, and
# the resumed run is exact. CI runs a selection, and `all` each case in both modes.
# long: all
# timeout: 300
# covers: src/transparent/journal src/foundation/os src/foundation/sealed src/protocols/snapshot
# covers: tests/sites/preload
# shellcheck source=tests/sites/power_common.sh
. "$(dirname "$0")/power_common.sh"
EIO=5 EROFS=30

# expect_failure STATUS PATTERN
expect_failure() {
    expect_code "$1" "$what"
    expect_text "$err" "$2" "$what"
    expect_no_text "$dir/run.json" '"finished": true' "$what"
    rm -f "$gates"/*
    on_host "${appending[@]}" "${job[@]}"
    expect_exact
}

# ext4 gives EROFS once an error has made it read-only.
in_snapshot() {
    choose "$mode" mover "$gates"
    run_to_gate_2
    echo "$EROFS $mnt/out/1/renamed.done" >"$SYNCS/fail"
    timeout "$patience" "$cairn" snapshot "$dir" >/dev/null 2>&1 && give_up "$what: the snapshot is committed"
    finish
    expect_failure 73 'out/1/renamed.*may be lost'
}

# at_end FILE
at_end() {
    choose "$mode" mover "$gates"
    echo "$EIO $mnt/out/$1" >"$SYNCS/fail"
    on_host "${job[@]}"
    expect_failure 74 "out/$1.*may be lost"
}

of_standard_output() {
    choose "$mode" mover "$gates"
    echo "$EIO $mnt/printed" >"$SYNCS/fail"
    on_host "${appending[@]}" "${job[@]}"
    : >"$mnt/printed"
    expect_failure 74 'standard output.*the run is not finished'
    cmp -s "$wanted/output" "$mnt/printed" || show=$mnt/printed fail "$what: standard output differs"
}

without_syncs_of_directories() {
    choose "$mode" mover "$gates"
    touch "$SYNCS/no-dirs"
    run_to_gate_2
    ask_for_snapshot "$dir"
    rm "$gates/2"
    finish
    sync -f "$mnt"
    expect_exact
}

run_if_case "$@"
if [ "${1-}" = all ]; then
    for mode in undo transparent; do
        side_by_side \
            "ext4 $mode "{in_snapshot,"at_end "{result,at-exit},of_standard_output,without_syncs_of_directories}
    done
else
    side_by_side "ext4 transparent in_snapshot" "ext4 undo at_end at-exit" "ext4 undo of_standard_output"
fi
report
