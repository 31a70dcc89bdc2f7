#!/usr/bin/env bash
# timeout: 240
# wide
# A host freezes just before a change of DIR, a run on another host takes DIR over, and the first
# host continues: it must change nothing. The cases run side by side, since each waits for leases.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 CAIRN_RENUMBER_STEPS=1
job=("$tools/program_endings" steps)

family_of() {
    local child
    for child in $(pgrep -P "$1"); do
        family_of "$child"
    done
    echo "$1"
}

is_stopped() {
    grep -q '^State:.T' "/proc/$1/status"
}

has_snapshots() {
    local records=("$dir"/snapshots/*/snapshot.h5)
    [ "${#records[@]}" -ge "$1" ]
}

# Heartbeats are a launch's own, and the unfinished parts of the first host count for nothing.
contents() {
    local record
    cksum "$dir"/{run.json,last-number,lock,log/events.jsonl}
    find "$dir/consensus" -type f ! -name '*.tmp' -exec cksum {} + | sort -k 3
    for record in "$dir"/snapshots/*/snapshot.h5; do
        cksum "${record%/*}"/*
    done
}

# on_host NAME COMMAND...
on_host() {
    echo "$1" >"$here/$1"
    CLUSTER_BOOT_ID=$here/$1 LD_PRELOAD=$tools/preload_cluster.so exec "${@:2}" >"$here/$1.log" 2>&1 </dev/null
}

supervised() {
    on_host first "$cairn" run -n "${1:-1}" --dir "$dir" --interval 0.1 --keep 1 -- "${job[@]}"
}

finishing_unsupervised() {
    mkdir "$dir" && : >"$dir/enough"
    CAIRN_DIR=$dir on_host first mpirun -n 1 "${job[@]}"
}

# take_over NAME FLOCK FREEZE FIRST_RUN...
take_over() {
    local what=$1 here=$room/$1 dir=$room/$1/dir first second frozen family=() id
    export CLUSTER_FLOCK=$2
    trap 'kill -KILL "${family[@]}" ${first-} ${second-} 2>/dev/null' EXIT
    mkdir "$here"

    CLUSTER_FREEZE=$3 "${@:4}" &
    first=$!
    show=$here/first.log
    until_true 30 test -s "$here/first.frozen" || give_up "$what: it does not freeze"
    frozen=$(<"$here/first.frozen")
    until_true 10 is_stopped "$frozen"
    mapfile -t family < <(family_of "$first")
    kill -STOP "${family[@]}"
    rm -f "$dir/enough"

    on_host second "$cairn" run -n 2 --dir "$dir" --interval 0.1 --keep 1000 --grace "$patience" -- "${job[@]}" &
    second=$!
    show=$here/second.log
    until_true 40 eval "has_snapshots 5 || ! still_lives $second"
    has_snapshots 5 || give_up "$what: the second run takes no snapshots"
    kill -TERM "$second"
    pid=$second finish
    second=
    expect_code 85 "$what: the second run"
    contents >"$here/before"

    # The supervisor would kill the ranks at once, so it continues last.
    show=$here/first.log
    if [ "$4" = supervised ] && [ "$frozen" != "$first" ]; then
        kill -CONT "${family[@]::${#family[@]}-1}"
        until_true 10 is_dead "$frozen" || fail "$what: a rank lives on"
    fi
    kill -CONT "${family[@]}" 2>/dev/null
    pid=$first finish
    if [ "$4" = supervised ]; then
        expect_code 85 "$what: the first run"
        expect_text "$show" 'another .cairn run. \(process [0-9]+ on second\) has taken over' "$what"
    else
        expect_text "$show" 'taken over by process [0-9]+ on second|superseded' "$what"
    fi
    for id in "${family[@]}"; do
        until_true 10 is_dead "$id" || fail "$what: process $id lives on"
    done
    first='' family=()

    contents | diff "$here/before" - >"$here/changes" || show=$here/changes fail "$what: DIR has changed"
    show=$here/verified
    "$cairn" verify "$dir" >"$show" 2>&1 || fail "$what: a snapshot is damaged"
    exit "$failures"
}

cases=()
in_background() {
    take_over "$@" &
    cases+=($!)
}
in_background part shared 'mkdir 2 */snapshots/0*' supervised
in_background commit local 'rename 2 */snapshot.h5.proposed' supervised 3
in_background starting absent 'listing 3 */snapshots' supervised 2
in_background pruning absent 'listing 12 */snapshots' supervised
in_background group local 'rename 1 */group.json' supervised
in_background record shared 'rename 1 */run.json' supervised
in_background finished absent 'rename 2 */run.json' finishing_unsupervised
for id in "${cases[@]}"; do
    wait "$id" || failures=$((failures + 1))
done
report
