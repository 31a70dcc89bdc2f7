#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/foundation/os/lock src/foundation/rundir src/command/supervisor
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

count_snapshots() {
    local records=("$dir"/snapshots/*/snapshot.h5)
    snapshots=${#records[@]}
}

# Heartbeats are a launch's own, and the unfinished parts of the first host count for nothing.
contents() {
    local record
    cksum "$dir"/{run.json,last-number,lock,log/events.jsonl}
    find "$dir" -regextype egrep -regex '.*/(consensus|tables)/.*' -type f ! -name '*.tmp' -exec cksum {} + | sort -k 3
    for record in "$dir"/snapshots/*/snapshot.h5; do
        [ ! -e "$record" ] || cksum "${record%/*}"/*
    done
}

# on_host NAME COMMAND...
on_host() {
    echo "$1" >"$here/$1"
    CLUSTER_BOOT_ID=$here/$1 LD_PRELOAD=$tools/preload_cluster.so exec "${@:2}" >"$here/$1.log" 2>&1 </dev/null
}

# supervised [RANKS [KEEP]]: a removal that has begun is finished, so only one case prunes.
supervised() {
    on_host first "$cairn" run -n "${1:-1}" --dir "$dir" --interval 0.1 --keep "${2:-1000}" -- "${job[@]}"
}

finishing_unsupervised() {
    mkdir "$dir" && : >"$dir/enough"
    CAIRN_DIR=$dir on_host first mpirun -n 1 "${job[@]}"
}

put() {
    "$cairn" kv --dir "$dir" --timeout 1 --table t put "$1" 1
}

# Writes until the host freezes. `acknowledged` gets the keys that must be there afterwards.
write_table() {
    local key=0
    until_true 30 "$cairn" kv --dir "$dir" table create t --eager --primary
    while [ ! -e "$here/first.frozen" ] && [ $((key += 1)) -le 100 ]; do
        ! put "$key" || echo "$key" >>"$here/acknowledged"
    done
}

has_progressed() {
    if [ "$what" = table ]; then
        [[ $(<"$dir/log/events.jsonl") == *'on second'*'"computing"'* ]] && put later
    else
        count_snapshots
        [ "$snapshots" -ge "$wanted" ]
    fi
}

# take_over NAME FLOCK FREEZE FIRST_RUN...
take_over() {
    local what=$1 here=$room/$1 dir=$room/$1/dir first second frozen family=() id snapshots wanted
    export CLUSTER_FLOCK=$2
    trap 'kill -KILL "${family[@]}" ${first-} ${second-} 2>/dev/null' EXIT
    mkdir "$here"

    CLUSTER_FREEZE=$3 "${@:4}" &
    first=$!
    show=$here/first.log
    [ "$what" != table ] || write_table >/dev/null 2>&1
    until_true 30 test -s "$here/first.frozen" || give_up "$what: it does not freeze"
    frozen=$(<"$here/first.frozen")
    until_true 10 is_stopped "$frozen"
    mapfile -t family < <(family_of "$first")
    kill -STOP "${family[@]}"
    rm -f "$dir/enough"
    count_snapshots
    wanted=$((snapshots + 4))

    on_host second "$cairn" run -n 2 --dir "$dir" --interval 0.1 --keep 1000 --grace "$patience" -- "${job[@]}" &
    second=$!
    show=$here/second.log
    until_true 40 eval "has_progressed || ! still_lives $second"
    has_progressed >/dev/null || give_up "$what: the second run makes no progress"
    if [ "$what" = table ]; then
        "$cairn" kv --dir "$dir" --table t list | cut -f 1 >"$here/keys"
        [ -s "$here/acknowledged" ] || fail "$what: nothing was written"
        ! grep -vxFf "$here/keys" "$here/acknowledged" || fail "$what: these keys are lost"
    fi
    kill -TERM "$second"
    pid=$second finish
    second=
    [ "$what" = table ] || expect_code 85 "$what: the second run"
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
    [ "$what" = table ] || "$cairn" verify "$dir" >"$show" 2>&1 || fail "$what: a snapshot is damaged"
    exit "$failures"
}

# Each rank has a host of its own, and a spare takes over the log of an acceptor that is frozen.
replace_acceptor() {
    local what=acceptor dir=$room/acceptor/dir pid frozen=
    trap 'kill -KILL $frozen ${pid-} 2>/dev/null' EXIT
    mkdir "$room/acceptor"
    # shellcheck disable=SC2016 # for that shell
    LINGER_TIMES=200 begin_lasting 100 "$cairn" run --named-state -n 3 --spares 1 --dir "$dir" --interval 0.5 \
        -- bash -c '
        export CLUSTER_BOOT_ID=$0/host-$OMPI_COMM_WORLD_RANK && echo "$CLUSTER_BOOT_ID" >"$CLUSTER_BOOT_ID"
        LD_PRELOAD=$1:$LD_PRELOAD exec "${@:2}"' "$room/acceptor" "$tools/preload_cluster.so" \
        "$jobs/heat" --size 16 --steps 5000 --work 100
    until_true 30 has_committed "$dir" || give_up "$what: no snapshot"
    frozen=$(rank_pid "$dir" 1)
    kill -STOP "$frozen"
    until_true 30 grep -q 'recovered in place' "$err" || give_up "$what: it is not replaced"
    kill -CONT "$frozen" 2>/dev/null
    until_true 10 is_dead "$frozen" || fail "$what: it lives on"
    let_go
    finish
    frozen='' pid=''
    expect_code 0 "$what"
    expect_deaths 1 "$what"
    exit "$failures"
}

replace_acceptor &
cases=($!)
in_background() {
    take_over "$@" &
    cases+=($!)
}
in_background part shared 'mkdir 2 */snapshots/0*' supervised
in_background commit local 'rename 2 */snapshot.h5.proposed' supervised 3
in_background starting absent 'listing 3 */snapshots' supervised 2
in_background pruning absent 'listing 12 */snapshots' supervised 1 1
in_background group local 'rename 1 */group.json' supervised
in_background record shared 'rename 1 */run.json' supervised
in_background finished absent 'rename 2 */run.json' finishing_unsupervised
in_background vote shared 'write 12 */acceptor-*/log-*' supervised
if "$cairn" kv --help >/dev/null 2>&1; then
    job=("$jobs/coord" --quiet)
    in_background table local 'write 8 */tables/*/log-*' supervised
fi
for id in "${cases[@]}"; do
    wait "$id" || failures=$((failures + 1))
done
report
