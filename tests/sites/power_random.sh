#!/usr/bin/env bash
# Power cuts at random moments, after the kernel has written back a random half of the files. No
# committed snapshot and no acknowledged write may be lost, and the results must be exact. CI cuts
# the store once, and `all` cuts each mode CUTS times (default 5) on both file systems. SEED repeats
# the choices, but not the timing.
# long: all
# timeout: 1800
# covers: src/protocols/paxos/log src/protocols/coord src/protocols/snapshot src/foundation/os
# covers: src/transparent/journal
# shellcheck source=tests/sites/power_common.sh
. "$(dirname "$0")/power_common.sh"

export SEED=${SEED:-$RANDOM}
RANDOM=$(cksum <<<"$SEED $*" | cut -d ' ' -f 1)

cut_soon() {
    local delay
    printf -v delay '0.%03d' $((RANDOM % 300))
    nap "$delay"
    power_cut $((RANDOM + 1))
}

expect_resumed() {
    local from
    from=$(sed -n 's/.*restarted from snapshot \([0-9]*\).*/\1/p' "$err" | head -n 1)
    [ "${from:-0}" -ge $((10#${1:-0})) ] || fail "$what: resumed from snapshot ${from:-0}, but $1 was committed"
}

# churn_between_cuts COUNT: the gate keeps the job from ending before the last cut.
churn_between_cuts() {
    local steps=$(($1 * 30)) seed=$((RANDOM + 1)) previous newest=
    [ "$mode" != named ] || seed=0
    if [ "$mode" = races ]; then
        steps=3 # its races go on at the gate
        interval=0.15 choose transparent races $((steps + 5)) 12 "$seed" "$gates"
    else
        interval=0.15 choose "$mode" churn $((steps + 5)) 20000 "$seed" "$gates"
    fi
    touch "$gates/$steps"
    while [ "$cuts" -lt "$1" ]; do
        boot "${job[@]}"
        await_on_host '^step \|^gate '
        [ $((RANDOM % 4)) -eq 0 ] || until_true 60 has_committed_after "$newest" || give_up "$what: no snapshot"
        previous=$newest
        newest=$(committed "$dir")
        cut_soon
        expect_resumed "$previous"
    done
    rm "$gates/$steps"
    on_host "${job[@]}"
    expect_resumed "$newest"
    if [ "$mode" = named ]; then
        expect_code 0 "$what"
        [ "$(tail -n 1 "$out")" = "$(tail -n 1 "$wanted/output")" ] || fail "$what: the answer differs"
    else
        expect_exact
    fi
}

has_committed_after() {
    [[ $(committed "$dir") > $1 ]]
}

has_notes_beyond() {
    [ "$(cat "$hist"/{history,acknowledged}-* | wc -c)" -gt "$1" ]
}

# write_between_cuts COUNT PROGRAM ARGUMENT: its notes of what was acknowledged are not on the disk.
# Small logs make the cuts meet images and new segments too.
write_between_cuts() {
    local noted
    export CAIRN_LOG_SEGMENT=262144 CAIRN_IMAGE_AFTER=30000
    hist=$room/notes
    job=("$cairn" run --survive -n 3 --interval off --dir "$dir" -- "$tools/$2" "$hist")
    mkdir "$hist"
    while [ "$cuts" -lt "$1" ]; do
        noted=$(cat "$hist"/{history,acknowledged}-* 2>/dev/null | wc -c)
        boot "${other_pids[@]}" "$cuts" "${job[@]}" "$3"
        until_true 60 has_notes_beyond $((noted + 20000)) || give_up "$what: nothing is written"
        cut_soon
    done
}

# Histories are told apart by process ids, which would be the same after each boot.
# shellcheck disable=SC2016 # for that shell
other_pids=(bash -c 'for ((i = 0; i < $1 * 100; i++)); do (:); done; "${@:2}"' host)

keys() {
    write_between_cuts "$1" program_coord_load 600
    on_host "${other_pids[@]}" "$cuts" "${job[@]}" 0
    expect_code 0 "$what"
    judge "$what"
}

# A lazy table may lose writes.
tables() {
    write_between_cuts "$1" program_tables write
    on_host "${job[@]}" verify
    expect_code 0 "$what"
    [ "$(grep -cE '^eager(-any)? [0-9]: .* 0 missing$' "$out")" -eq 6 ] || show=$out fail "$what: writes are lost"
}

run_if_case "$@"
echo "SEED=$SEED"
if [ "${1-}" = all ]; then
    for fs in ext4 xfs; do
        side_by_side "$fs "{named,undo,transparent,races}" churn_between_cuts ${CUTS-5}" \
            "$fs store "{keys,tables}" ${CUTS-5}"
    done
else
    side_by_side "ext4 store keys 1"
fi
report
