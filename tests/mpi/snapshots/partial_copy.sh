#!/usr/bin/env bash
# timeout: 240
# Snapshots that copy all, some or none of the state, with named state and with --transparent; kills
# while a rank waits for the writer; and copies that the kernel takes back.
#
#   partial_copy.sh [SECTION...]      default: all
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

dir=$room/dir end=$room/end
kinds=(named)
[ ! -x "$build/libexec/cairn/cairn-companion" ] || kinds+=(transparent)
environment=("GATE=$room/gate" 'GATE_AT=*/snapshots/*-000001.h5.tmp' "RECLAIM=$room/reclaim"
    "LD_PRELOAD=$tools/preload_gate.so $tools/preload_reclaim.so")
some=CAIRN_COPY_SIZE=8
# Under a limit on the address space, memory never counts as plentiful.
scarce=(prlimit --as=$((1 << 50)))

# start PREFIX... -- OPTION...: rank 0 has 1 MiB, and rank 1 has 16.
start() {
    local prefix=() mode=(--transparent)
    while [ "$1" != -- ]; do
        prefix+=("$1")
        shift
    done
    program=plain_churn
    [ "$kind" = transparent ] || program=layer_churn mode=()
    what="$section, $kind"
    echo "- $what"
    rm -rf "$dir" "$end"
    begin env "${environment[@]}" "${prefix[@]}" "$cairn" run -n 2 --dir "$dir" --interval off "${mode[@]}" "${@:2}" \
        -- "$tools/$program" "$end" 1 16
    await_text "$out" computing
}

is_writer_held() {
    compgen -G "$dir/snapshots/*/*-000001.h5.tmp"
}

# Begins a snapshot, of which rank 1 writes nothing until release_writer.
hold_writer() {
    : >"$room/gate"
    "$cairn" snapshot "$dir" >"$room/answer" 2>&1 &
    asker=$!
    until_true "$limit" is_writer_held || give_up "$what: no part is written"
}

release_writer() {
    open_gate
    wait "$asker"
}

# The process of rank 1 that has the state. A keeper stands between it and its companion.
program_pid() {
    local id
    id=$(rank_pid "$dir" 1)
    until [ "$(cat "/proc/$id/comm")" = "$program" ]; do
        id=$(pgrep -n -P "$id" -x "$program|cairn-keeper") || return
    done
    echo "$id"
}

# reclaim RANK
reclaim() {
    local order
    order=$room/reclaim.$(rank_pid "$dir" "$1")
    : >"$order"
    until_true "$limit" test ! -e "$order" || give_up "$what: rank $1 has offered no memory"
}

conclude() {
    : >"$end"
    finish
    expect_code 0 "$what"
    expect_no_text "$out" WRONG "$what"
}

# The kill meets a rank that waits for the writer. Rank 0 has copied all, and does not wait.
some() {
    start "$some" --
    ask_for_snapshot "$dir"
    await_text "$err" 'snapshot 1 had no memory for a whole copy: ranks waited up to [0-9.e-]+ s while it was written$'
    hold_writer
    must_kill "$(program_pid)"
    release_writer
    await_text "$err" 'restarted from snapshot 1'
    ask_for_snapshot "$dir"
    conclude
    expect_text "$err" 'snapshots without a whole copy: 1;' "$what"
}

# The wait of rank 0 for rank 1 does not time out during a long write.
long_write() {
    [ "$kind" = named ] || return 0
    start "$some" -- --wait-timeout "$slowness"
    hold_writer
    nap $((slowness + 1))
    release_writer || fail "$what: $(cat "$room/answer")"
    conclude
    expect_deaths 0 "$what"
}

# For named state, see no_copy.sh. Frequent snapshots leave the program time to compute.
none() {
    [ "$kind" = transparent ] || return 0
    start -- --no-copy --spares 1 --incremental --files host --interval 0.01
    until_true "$limit" has_committed "$dir" || give_up "$what: no snapshot"
    ask_for_snapshot "$dir"
    must_kill "$(program_pid)"
    await_text "$err" 'recovered in place'
    conclude
    expect_text "$err" 'the last one: ranks waited up to' "$what"
}

# The request is answered by the second attempt. Later the survivor loses its kept copy.
lost() {
    [ "$(printf '5.4\n%s\n' "$(uname -r)" | sort -V | head -n 1)" = 5.4 ] || return 0 # for MADV_PAGEOUT
    start "${scarce[@]}" -- --spares 1
    hold_writer
    reclaim 1
    release_writer || fail "$what: $(cat "$room/answer")"
    expect_text "$err" 'rank 1: snapshot 1 not written: .*the kernel needed the memory of its copy' "$what"
    [ "$(committed "$dir")" = 000002 ] || fail "$what: snapshot 2 is not the first"
    ask_for_snapshot "$dir"
    reclaim 1
    must_kill "$(rank_pid "$dir" 0)"
    await_text "$err" 'recovered in place'
    conclude
    expect_deaths 1 "$what"
}

memory_level() {
    [ "$kind" = named ] || return 0
    start "$some" -- --spares 1 --copies partner --interval shared=off,memory=0.05
    await_text "$err" 'is written to DIR instead of memory'
    until_true "$limit" has_committed "$dir" || give_up "$what: no snapshot"
    must_kill "$(program_pid)"
    await_text "$err" 'recovered in place.* snapshot [1-9]'
    conclude
}

[ $# -gt 0 ] || set -- some long_write none lost memory_level
for section; do
    for kind in "${kinds[@]}"; do
        "$section"
    done
done
report
