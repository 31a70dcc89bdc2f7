#!/usr/bin/env bash
# timeout: 600
# long: all
# covers: src/foundation/os/memory src/rank/snapshot src/transparent/image tests/sites/hungry.c
# Jobs that fill the limit of a real control group: snapshots, kills and restores fit into 5 % and
# 64 MiB a rank beyond what the job needs under mpirun. A program may grow into the memory of a
# copy. A kill for lack of memory is reported, and the run makes no more copies.
#
#   memory.sh [all | SECTION...]      default: the sections that CI runs
# shellcheck source=tests/sites/memory_common.sh
. "$(dirname "$0")/memory_common.sh"
dir=$room/dir gate=$room/end
wrapper=() environment=()
gated=("GATE=$room/gate" 'GATE_AT=*/snapshots/*-000000.h5.tmp' "LD_PRELOAD=$tools/preload_gate.so")
reported='has killed a process for lack of memory'

# use named|transparent
use() {
    program=site_hungry mode=(--transparent)
    [ "$1" = transparent ] || program=site_hungry_named mode=()
}

# start OPTION...: the job of $later and $sizes.
start() {
    rm -f "$gate" "$gate.grow"
    begin "${limited[@]}" env "${environment[@]}" "$cairn" run -n ${#sizes[@]} --dir "$dir" --grace "$patience" \
        "${mode[@]}" "$@" -- "${wrapper[@]}" "$tools/$program" "$gate" "$later" "${sizes[@]}"
    await_text "$err" '^computing'
}

conclude() {
    : >"$gate"
    finish
    expect_code 0 "$what"
    show=$out expect_text "$out" '^whole$' "$what"
    rm -rf "$dir"
}

# Sets $promised, the lowest limit in MiB within which the job of $sizes must run.
find_promised() {
    [ "${measured-}" != "${sizes[*]}" ] || return 0
    new_group 4096
    rm -f "$gate"
    begin "${limited[@]}" mpirun --oversubscribe -n ${#sizes[@]} "$tools/site_hungry" "$gate" 0 "${sizes[@]}"
    await_text "$err" '^computing'
    needed=$(used_mib) measured=${sizes[*]}
    promised=$((needed * 105 / 100 + 64 * ${#sizes[@]}))
    conclude
}

# fills KIND OPTION...: a snapshot, a kill, a restore and another snapshot, at the promised limit.
fills() {
    what="ranks of ${sizes[*]} MiB, $*${wrapper:+, each in its own group}" later=0
    use "$1"
    find_promised
    new_group "$promised"
    start --interval off "${@:2}"
    local idle
    idle=$(used_mib)
    snapshot_in_group
    must_kill "$(largest "$program")"
    await_text "$err" "$([[ $* = *--spares* ]] && echo 'recovered in place' || echo 'restarted from snapshot')"
    snapshot_in_group
    conclude
    expect_deaths 1 "$what"
    expect_kills 0
    expect_no_text "$err" "$reported" "$what"
    echo "$what: mpirun needs $needed MiB, Cairn $idle between snapshots; the limit was $promised"
}

full() {
    sizes=(260 60)
    fills named
    fills transparent
}

spare() {
    sizes=(260 60)
    fills named --spares 1
    fills transparent --spares 1
}

one_rank() {
    sizes=(300)
    fills named
    fills transparent
    fills named --spares 1
    fills transparent --spares 1
}

# An array that is declared for the largest case needs no memory after a restore either.
unused_array() {
    sizes=(20) environment=(UNUSED_MIB=120)
    fills named
    fills named --incremental
    environment=()
}

# Options that would like to have further copies.
options() {
    sizes=(220 100)
    fills transparent --incremental
    fills named --incremental --files host
    fills named --spares 1 --copies partner
    fills transparent --spares 1 --copies partner
    fills named --spares 1 --copies xor=2
    fills named --final-snapshot
    fills named --undo-files
}

# For emulated hosts.
small_transparent() {
    sizes=(100)
    fills transparent
}

# With memory.high nobody is killed, so the peak shows whether it was heeded.
small_named() {
    local peak
    sizes=(100)
    fills named
    peak=$(($(cat "$group/memory.peak") >> 20))
    [ "$peak" -le $((promised + 8)) ] || fail "$what: $peak MiB were in use"
}

# Each would find enough memory for its own copy, if it were alone.
many_ranks() {
    sizes=(140 120 100 130 20)
    wrapper=("${apart[@]}")
    fills named
    wrapper=()
}

writer_is_held() {
    compgen -G "$dir/snapshots/*/*-000000.h5.tmp"
}

# Begins a snapshot whose writer waits until release_writer. Sets $copied: the MiB that are in use
# beyond the program's data, with all of Cairn's own.
hold_writer() {
    : >"$room/gate"
    "$cairn" snapshot "$dir" >"$room/answer" 2>&1 &
    asker=$!
    until_true "$limit" writer_is_held || give_up "$what: no part is written"
    copied=$(($(used_mib) - sizes[0]))
}

release_writer() {
    open_gate
    wait "$asker"
}

# expect_copy yes|no WHEN
expect_copy() {
    hold_writer
    release_writer || fail "$what: $2: $(cat "$room/answer")"
    [ "$1" = "$([ "$copied" -gt 100 ] && echo yes || echo no)" ] || fail "$what: $2, $copied MiB are copied"
}

# resume_within MIB
resume_within() {
    "$cairn" stop "$dir" >"$room/answer" 2>&1 || fail "$what: $(cat "$room/answer")"
    finish
    new_group "$1"
    start --interval off
}

# The program grows while a copy of it is being written. The kernel takes the copy back.
grows() {
    local kind
    sizes=(120) later=160 environment=("${gated[@]}")
    for kind in named transparent; do
        what="growing into a copy, $kind"
        use "$kind"
        new_group 400
        start --interval off --restarts 0
        hold_writer
        [ "$copied" -gt 100 ] || fail "$what: only $copied MiB are copied, although all would fit"
        : >"$gate.grow"
        await_text "$err" 'has grown'
        release_writer
        snapshot_in_group
        conclude
        expect_kills 0
    done
    environment=()
}

# outgrows KIND OPTION...: for once, the program itself takes more than there is.
outgrows() {
    what="killed for memory, $*" sizes=(120) later=400
    use "$1"
    new_group 400
    start --interval off "${@:2}"
    expect_copy yes "before the kill"
    kill -URG "$(largest "$program")"
    await_text "$err" "$reported .* 400.0 MiB.*from now on snapshots make no copies"
    await_text "$err" 'restarted from snapshot|recovered in place'
    expect_copy no "after the kill"
}

killed() {
    environment=("${gated[@]}")
    outgrows named
    expect_text "$err" 'was killed \(signal 9\), after the job ran out of memory; restart 1' "$what"
    resume_within 400
    expect_copy no "resumed under the same limit"
    resume_within 600
    expect_copy yes "resumed under a higher limit"
    conclude
    outgrows transparent --spares 1
    conclude
    [ "$(grep -c "$reported" "$err")" -eq 1 ] || fail "$what: the kill is not reported once"
    environment=()
}

killed_otherwise() {
    environment=("${gated[@]}")
    outgrows named --spares 1
    conclude
    outgrows transparent
    conclude
    environment=()
}

# small_kill LATER_MIB 'LIMIT AS REPORTED': for emulated hosts.
small_kill() {
    what="killed for memory, with the limit $2" sizes=(4) later=$1
    use named
    start --interval off
    snapshot_in_group
    kill -URG "$(rank_pid "$dir" 0)"
    await_text "$err" "$reported .*there: $2.*from now on snapshots make no copies"
    await_text "$err" 'restarted from snapshot'
    conclude
    expect_deaths 1 "$what"
}

small_killed() {
    new_group 150
    small_kill 150 '150.0 MiB'
}

# For a guest only: the program outgrows the host, in the root group, which counts no kills.
whole_host() {
    local total
    total=$(awk '$1 == "MemTotal:" { print int($2 / 1024) }' /proc/meminfo)
    [ "$total" -lt 1024 ] || give_up "this section would fill a real host"
    limited=()
    small_kill $((total - 16)) none
}

# The program grows at any moment of frequent snapshots. One kill is allowed, if it is reported.
grows_freely() {
    local kind
    for kind in named transparent; do
        what="growing, $kind" sizes=(120) later=160
        use "$kind"
        new_group 400
        start --interval 0.1 --restarts 2
        snapshot_in_group
        : >"$gate.grow"
        await_text "$err" 'has grown'
        snapshot_in_group
        conclude
        [ "$(kills)" -eq 0 ] || expect_text "$err" "$reported" "$what"
        [ "$(got_over)" -le 1 ] || fail "$what: it was killed again"
    done
}

# Snapshots on tmpfs are charged to the job. One fits, without a copy; a second one does not.
tmpfs() {
    what="DIR on tmpfs" sizes=(100) later=0 dir=$room/small/dir
    use named
    new_group 280
    if small_disk 1G; then
        start --interval off
        snapshot_in_group
        ! "$cairn" snapshot "$dir" >"$room/answer" 2>&1 || fail "$what: a second snapshot fits"
        await_text "$err" "not written: .* the job's memory has"
        conclude
        expect_kills 0
    fi
    dir=$room/dir
}

# The ranks hold copies of each other, and then need that memory themselves.
grows_into_partner_copies() {
    local kind
    for kind in partner xor=2; do
        what="growing into --copies $kind" sizes=(60 60) later=110
        use named
        new_group 560
        start --interval off --restarts 0 --spares 1 --copies "$kind"
        snapshot_in_group
        until_true "$limit" ranks_show "$dir" 2 ' held 1 ' || give_up "$what: no copies are held"
        : >"$gate.grow"
        await_text "$err" 'has grown'
        must_kill "$(rank_pid "$dir" 1)"
        await_text "$err" 'recovered in place'
        await_text "$err" 'not enough memory for --copies'
        conclude
        expect_kills 0
    done
}

# Under `ulimit -d` nobody is killed: malloc fails.
data_limit() {
    what="ulimit -d" sizes=(200) later=100 wrapper=(prlimit --data=$((480 << 20)))
    use named
    new_group 4096
    start --interval 0.1 --restarts 0
    snapshot_in_group && snapshot_in_group && snapshot_in_group
    : >"$gate.grow"
    await_text "$err" 'has grown'
    snapshot_in_group
    conclude
    wrapper=()
}

sections=(full spare unused_array many_ranks grows killed tmpfs data_limit)
case ${1-} in
all) sections+=(one_rank options grows_into_partner_copies killed_otherwise grows_freely grows_freely grows_freely) ;;
?*) sections=("$@") ;;
esac
for section in "${sections[@]}"; do
    "$section"
done
report
