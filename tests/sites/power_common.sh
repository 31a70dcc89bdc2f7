# shellcheck shell=bash disable=SC2034,SC2154 # variables are shared with disk.sh and the tests
# Shared by the tests of power cuts and failed syncs. DIR is $mnt/runs/D, and jobs write $mnt/out.
# shellcheck source=tests/sites/disk.sh
. "$(dirname "${BASH_SOURCE[0]}")/disk.sh"

dir=$mnt/runs/D gates=$room/gates
export SYNCS=$room/syncs
mkdir "$gates" "$SYNCS"

# Runs the job with its standard output in a file on the disk, as a batch system does.
# shellcheck disable=SC2016 # for that shell
appending=(bash -c '"$@" >>printed' batch)

# choose named|undo|transparent PROGRAM ARGUMENT...: sets $job to a command that begins or resumes the
# run, and $wanted to a directory with the files and the output of an undisturbed one. $ranks and
# $interval may differ from their defaults.
choose() {
    local program=$tools/site_$2 option=(--transparent) plain
    [ "$1" != undo ] || program+=_named option=(--undo-files)
    [ "$1" != named ] || program+=_named option=(--no-undo-files)
    job=(env "LD_PRELOAD=$tools/preload_syncs.so" "$cairn" run -n "${ranks-2}" --dir "$dir" --grace "$patience"
        --interval "${interval-1000}" --unless-done 0 "${option[@]}" -- "$program" "${@:3}")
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

# await_on_host TEXT: on the standard error of the host's command.
await_on_host() {
    until_true 60 has_reported "$1"
    grep -q -- "$1" "$err" || give_up "$what: no '$1'"
}

# The second snapshot of `mover` depends on files that have changed their names since the first.
run_to_gate_2() {
    touch "$gates"/{1,2}
    boot "${appending[@]}" "${job[@]}"
    await_on_host 'gate 1'
    ask_for_snapshot "$dir"
    rm "$gates/1"
    await_on_host 'gate 2'
}

# The run has ended with $code, and the power fails at once.
expect_exact() {
    expect_code 0 "$what"
    power_cut 0
    expect_text "$dir/run.json" '"finished": true' "$what"
    diff -rq "$wanted/out" "$mnt/out" >"$room/difference" 2>&1 || show=$room/difference fail "$what: the files differ"
    cmp -s "$wanted/output" "$dir"/transparent/*/output/rank-000000 || fail "$what: the stored output differs"
}

# side_by_side CASE...: each is "FS MODE FUNCTION [ARGUMENT...]", and runs in a copy of this script
# with a disk of its own. A case mostly waits for the leases of the host that has lost power.
side_by_side() {
    local one i first=${#started[@]} cases=("$@")
    for one; do
        # shellcheck disable=SC2086 # it has several words
        TMPDIR=$outside bash "$0" case $one >"$room/case-${#started[@]}" 2>&1 </dev/null &
        started+=($!)
    done
    for i in "${!cases[@]}"; do
        wait "${started[first + i]}"
        code=$?
        echo "- ${cases[i]}"
        grep -v '^all is well$' "$room/case-$((first + i))"
        [ "$code" -eq 77 ] || show='' expect_code 0 "${cases[i]}"
    done
    started=()
}

# run_if_case "$@": in such a copy, runs the case and exits.
run_if_case() {
    [ "${1-}" = case ] || return 0
    fs=$2 mode=$3 what=${*:2}
    new_disk "$fs"
    "${@:4}"
    echo "  $cuts cuts"
    report
}
