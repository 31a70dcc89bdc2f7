#!/usr/bin/env bash
# timeout: 300
# What a program's state, safe points and files mean for its snapshots: warnings about snapshots
# that cannot protect it, the step of a last snapshot, buffered output, memory, and limits of space.
#
#   state.sh [SECTION...]      default: all
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
program=$tools/program_state
dir=$room/dir

# start RANKS INTERVAL MODE...: in the background, in a new DIR.
start() {
    rm -rf "$dir"
    begin "$cairn" run --quiet --dir "$dir" -n "$1" --interval "$2" -- "$program" "${@:3}"
}

newest_step() {
    "$cairn" show "$dir" | sed -n 's/^processes .*, step //p'
}

changed_state() {
    local change
    for change in 'resize:values has another type or shape' 'add:more was protected after' \
        'drop:values was dropped after' 'renew:'; do
        start 1 0 "${change%%:*}"
        await_within 15 "a snapshot ($change)" has_committed "$dir"
        if [ "$change" != renew: ]; then
            expect_text "$err" "rank 0: snapshot 1 .*state ${change#*:}" "$change"
        fi
        stop_by TERM "$change"
        [ "$(grep -c 'cannot be loaded' "$err")" -eq "$([ "$change" = renew: ] && echo 0 || echo 1)" ] ||
            fail "$change: wrong number of warnings"
    done
}

# A job without snapshots cannot be stopped with one.
absent_rank() {
    local case
    for case in absent-1:1 absent-0:0 absent-alone:1 absent-later:1; do
        rm -rf "$dir"
        CAIRN_DIR=$dir CAIRN_INTERVAL=0.05 begin mpirun --oversubscribe -n 2 "$program" "${case%:*}"
        await_within 15 "the warning ($case)" \
            grep -q "^cairn: warning: rank ${case#*:}: .*safe point.*not protected" "$err"
        kill -TERM "$pid"
        finish
    done
}

# With an interval of 0 a periodic attempt has already chosen a later step.
last_snapshot() {
    local case
    for case in 1:off 1:0 3:off 3:0; do
        start "${case%:*}" "${case#*:}" long-step
        await_within 15 "the first step ($case)" grep -q 'first step' "$out"
        stop_by TERM "long step, $case"
        [ "$(newest_step)" = 1 ] || fail "long step, $case: the last snapshot is of step $(newest_step), not 1"
        expect_no_text "$out" 'another step' "long step, $case"
    done
}

# expect_saved_steps FILE WHAT: it has the lines of all steps before the newest snapshot.
expect_saved_steps() {
    local steps
    steps=$(newest_step)
    if [ "${steps:-0}" -eq 0 ] || [ "$(head -n "$steps" "$1")" != "$(seq 0 $((steps - 1)))" ]; then
        fail "$2: $(wc -l <"$1") lines, and a snapshot of step $steps"
    fi
}

buffered_output() {
    local where
    rm -rf "$dir"
    CAIRN_DIR=$dir CAIRN_INTERVAL=0.05 begin mpirun -n 1 "$program" lines "$room/lines"
    await_within 15 "a snapshot (stdio)" has_committed "$dir"
    must_kill "$(pgrep -P "$pid")"
    finish
    expect_saved_steps "$room/lines" stdio

    run mpif90 "$top/tests/mpi/libcairnmpi/buffered.F90" -o "$room/buffered" -L"$build/src" -Wl,-rpath,"$build/src" \
        -lcairnmpi
    expect_code 0 "Fortran: built"
    for where in '' inside; do
        rm -rf "$dir" "$room/fixed" "$room/new"
        CAIRN_DIR=$dir CAIRN_INTERVAL=0.05 run mpirun -n 1 --wdir "$room" "$room/buffered" ${where:+"$where"}
        expect_code 9 "Fortran $where"
        expect_saved_steps "$room/fixed" "Fortran $where, unit 11"
        expect_saved_steps "$room/new" "Fortran $where, NEWUNIT"
    done
}

memory() {
    rm -rf "$dir"
    run "$cairn" run --quiet --dir "$dir" -n 1 --interval 0 -- "$program" large
    expect_text "$out" '^copies 1$' "a snapshot at once: $(tail -n 1 "$out")"
    rm -rf "$dir"
    run "$cairn" run --quiet --dir "$dir" -n 1 --spares 1 --interval 0 -- "$program" large
    expect_text "$out" '^copies 2$' "with spares: $(tail -n 1 "$out")"

    # The disk holds up the part of an abandoned attempt while the next one is recorded.
    rm -rf "$dir"
    begin_gated '*/000001/process-000000.h5.tmp' "$cairn" run --quiet --dir "$dir" -n 2 --interval 0.05 -- \
        "$program" large-refused
    await_within 15 "the copies (slow disk)" grep -q '^copies' "$out"
    expect_text "$out" '^copies 1$' "slow disk: $(tail -n 1 "$out")"
    open_gate
    stop_by TERM "slow disk"
    run "$cairn" verify "$dir"
    expect_code 0 "slow disk: verify"
}

many_arrays() {
    local launch
    rm -rf "$dir"
    for launch in first second; do
        begin "$cairn" run --quiet --dir "$dir" -n 1 --interval off --restarts 0 -- \
            prlimit --cpu=$((5 * slowness)) "$program" many
        await_within 15 "the first step (many arrays)" grep -q 'first step' "$out"
        stop_by TERM "many arrays, $launch launch"
    done
    expect_text "$err" 'restarted from snapshot' "many arrays"
}

file_size_limit() {
    rm -rf "$dir"
    CAIRN_DIR=$dir CAIRN_INTERVAL=0 run mpirun -n 1 prlimit --core=0 --fsize=$((12 << 20)) "$program" too-large
    expect_code 0 "file size limit"
    expect_text "$err" 'not written: .*File too large' "file size limit"
    expect_no_text "$err" 'HDF5' "file size limit"
}

has_snapshot_above() {
    local newest
    newest=$(committed "$dir")
    [ "$((10#${newest:-0}))" -gt "$1" ]
}

is_writing() {
    compgen -G "$dir/snapshots/*/process-*.h5.tmp" >/dev/null
}

# The large part is that of rank 1, and rank 0 removes snapshots. The stop comes during a snapshot.
small_quota() {
    local dir=$room/small/dir
    small_disk 24m || return
    LD_PRELOAD=$tools/preload_slow_unlink.so start 2 0.01 megabytes
    await_within 15 "six snapshots (space for two)" has_snapshot_above 5
    await_within 15 "a write (space for two)" is_writing
    stop_by TERM "space for two"
    expect_text "$err" 'removed snapshot 1 .*--keep' "space for two"
    [ "$(grep -c 'not written' "$err")" -eq 1 ] || fail "space for two: the disk was filled more than once"

    mount -o remount,size=15m "$room/small"
    rm -rf "$dir"
    begin "$cairn" run --quiet --dir "$dir" -n 2 --interval 0.01 -- "$program" megabytes
    await_within 15 "the message (space for one)" grep -q 'snapshot 1 is the only one' "$err"
    run "$cairn" verify "$dir" 1
    expect_text "$out" '000001  whole' "space for one"
    mount -o remount,size=40m "$room/small"
    stop_by TERM "space again"
}

[ $# -gt 0 ] || set -- changed_state absent_rank last_snapshot buffered_output memory many_arrays file_size_limit \
    small_quota
for section; do
    echo "- ${section//_/ }"
    "$section"
done
report
