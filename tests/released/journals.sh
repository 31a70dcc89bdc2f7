#!/usr/bin/env bash
# `cairn show --journal` prints the journals of the releases, and what is left of a damaged one.
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"
command -v zstd >/dev/null || skip "zstd is missing"

dir=$room/run
mkdir -p "$dir/snapshots"
run "$cairn" show --journal "$dir"
! grep -q 'this build' "$err" || skip "this build has no journal"
expect_code 1 "no journal"
run "$cairn" show --journal "$dir" 1
expect_code 2 "a snapshot's number"

for sample in transparent/{2,3,ahead/journal,by-path} steps/000001/transparent/tallies/journal; do
    mkdir -p "$dir/$sample"
    name=${sample%/journal}
    zstd -dqc "$top/tests/released/journal-${name##*/}.tar.zst" | tar -x --no-same-owner -C "$dir/$sample" ||
        give_up "$sample cannot be unpacked"
done
run "$cairn" show --journal "$dir"
expect_code 0 "the samples"
for line in '/3/journal/segment-1-0-0: version 3' ' SEEN .* CREATES' \
    '/2/journal/segment-1-[0-9]+-0: version 2, host "' '/tallies/journal/segment-' ' AHEAD ' ' ROOT .* BY_PATH' \
    '^ +[0-9]+ CHANGE #[0-9]+ at [0-9]+\.\.[0-9]+ size [0-9]+ WRITE .* stamp [0-9]+ "/.*"$'; do
    expect_text "$out" "$line" "the samples"
done
entries=$(grep -c '^ ' "$out")
run "$cairn" show --journal --json "$dir"
expect_count "$out" '^\{"file":".*","kind":"[A-Z]+","flags":\[.*"place":"[0-9]+".*\}$' "$entries"

segments=("$dir"/transparent/2/journal/segment-*)
printf damage | dd of="${segments[0]}" bs=1 seek=520 conv=notrunc status=none
run "$cairn" show --journal "$dir"
expect_code 65 "a damaged segment"
expect_text "$err" "${segments[0]}: damaged" "a damaged segment"
expect_text "$out" '/tallies/journal/segment-' "the files after a damaged one"
report
