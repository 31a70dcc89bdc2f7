# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with ../common.sh and the tests
# For the tests that run program_blocks. They set `blocks` to its arguments.
dir=$room/dir
struck=$room/struck

# on RANKS [OPTION...]: runs it in $dir, with preload_strike.so. A script sets its environment, since
# other arguments would make it another run.
on() {
    rm -rf "$struck" && mkdir "$struck"
    printf '#!/bin/sh\nexec env "%s" "%s" "%s" "%s" %s "%s" "$@"\n' "LD_PRELOAD=$tools/preload_strike.so" \
        "STRIKE_LOG=$struck" "STRIKES=${strikes-}" "BLOCKS_DIE=${die-0}" "${slabs_only:+BLOCKS_SLABS_ONLY=1}" \
        "$tools/program_blocks" >"$room/blocks"
    chmod +x "$room/blocks"
    run "$cairn" run --named-state --dir "$dir" --interval off -n "$@" -- "$room/blocks" "${blocks[@]}"
}

# until_step STEP RANKS [OPTION...]: the same, killed after the snapshot of that step.
until_step() {
    die=$1 on "${@:2}" --restarts 0
    expect_code 69 "killed after step $1"
}

# An undisturbed run, whose snapshots are in $room/reference.
make_reference() {
    dir=$room/reference on 1 --keep 100
    expect_code 0 "undisturbed"
    cp "$out" "$room/expected"
}

# expect_answer WHAT [SNAPSHOT]: the run has finished, and has resumed from that snapshot.
expect_answer() {
    expect_code 0 "$1"
    cmp -s "$out" "$room/expected" || fail "$1: another answer"
    [ $# -lt 2 ] || expect_text "$err" "restarted from snapshot $2 " "$1"
}

# snapshot NUMBER: its directory.
snapshot() {
    printf '%s/snapshots/%06d' "$dir" "$1"
}

# expect_files NUMBER NAME...: the snapshot has these files, and its commit record.
expect_files() {
    local found
    found=$(cd "$(snapshot "$1")" && echo *)
    [ "$found" = "$(printf '%s.h5 ' "${@:2}")snapshot.h5" ] || fail "snapshot $1 has the files $found"
}

# expect_array DIRECTORY STEP: HDF5's own tool finds the global array of that step there.
expect_array() {
    local reference
    reference=$(dir=$room/reference snapshot "$2")
    rm -f "$room"/{got,wanted}.bin
    h5dump -d /state/cells -b LE -o "$room/got.bin" "$1/snapshot.h5" >/dev/null
    h5dump -d /state/cells -b LE -o "$room/wanted.bin" "$reference/snapshot.h5" >/dev/null
    if [ ! -s "$room/got.bin" ] || ! cmp -s "$room/got.bin" "$room/wanted.bin"; then
        fail "h5dump reads another array in $1"
    fi
}

# flip FILE: changes a byte in its middle.
flip() {
    local at byte
    at=$(($(stat -c %s "$1") / 2))
    byte=$(od -An -tu1 -j "$at" -N 1 "$1")
    printf '%b' "\\0$(printf %o $((byte ^ 1)))" | dd of="$1" bs=1 seek="$at" conv=notrunc status=none
}

# field NAME: the first value of that name in the JSON in $out.
field() {
    grep -oE "\"$1\": ?[^,}]*" "$out" | head -n 1 | sed 's/^[^:]*: *//'
}
