# shellcheck shell=bash disable=SC2034,SC2154 # variables are shared with disk.sh and the tests
# Shared by the tests of power cuts and failed syncs. DIR is $mnt/runs/D, and jobs write $mnt/out.
# shellcheck source=tests/sites/disk.sh
. "$(dirname "${BASH_SOURCE[0]}")/disk.sh"

dir=$mnt/runs/D gates=$room/gates
export SYNCS=$room/syncs
mkdir "$gates" "$SYNCS"

# choose undo|transparent PROGRAM ARGUMENT...: sets $job to a command that begins or resumes the
# run, and $wanted to a directory with the files and the output of an undisturbed one. $ranks and
# $interval may differ from their defaults.
choose() {
    local program=$tools/site_$2 option=--transparent plain
    [ "$1" != undo ] || program+=_named option=--undo-files
    job=(env "LD_PRELOAD=$tools/preload_syncs.so" "$cairn" run -n "${ranks-2}" --dir "$dir" --grace "$patience"
        --interval "${interval-1000}" --unless-done 0 "$option" -- "$program" "${@:3}")
    rm -f "$gates"/* "$SYNCS"/*
    plain="${*:2}"
    wanted=$room/wanted-${plain//[ \/]/_}
    [ ! -d "$wanted" ] || return 0
    mkdir "$wanted"
    run env -C "$wanted" mpirun "${raw[@]}" --oversubscribe -n "${ranks-2}" "$tools/site_$2" "${@:3}"
    expect_code 0 "the undisturbed run of $2"
    cp "$out" "$wanted/output"
}

has_reported() {
    grep -q -- "$1" "$err" || ! is_up
}

# await TEXT: on the standard error of the host's command.
await() {
    until_true 60 has_reported "$1"
    grep -q -- "$1" "$err" || give_up "$what: no '$1'"
}

# Sets $snapshot to its number.
take_snapshot() {
    snapshot=$(timeout "$patience" "$cairn" snapshot "$dir" 2>"$room/asked") ||
        show=$room/asked give_up "$what: no snapshot"
}

# The run has ended with $code, and the power fails at once.
expect_exact() {
    expect_code 0 "$what"
    power_cut
    expect_text "$dir/run.json" '"finished": true' "$what"
    diff -r "$wanted/out" "$mnt/out" >"$room/difference" 2>&1 || show=$room/difference fail "$what: the files differ"
    cmp -s "$wanted/output" "$dir"/transparent/*/output/rank-000000 || fail "$what: the stored output differs"
}
