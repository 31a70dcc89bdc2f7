#!/usr/bin/env bash
# What 0.2.0 stored for --transparent is still read. The sample is the DIR of a one-rank run that
# was killed once and then stopped. Its program has read a line of input, printed it and
# "incomplete", and keeps overwriting a file. The copies of the program and its libraries are left
# out, so a resumed run reads everything else, and is then refused. A second sample has an image of
# version 2, with sockets, a terminal, a System V queue, a mapped file and a temporary one. A third
# has version 3, with a forked child, a System V segment and a memfd. A fourth has version 4, with
# a container of bubblewrap. These are of x86-64, so another processor refuses their images by name.
# So does a fifth, of a program without a launcher that has ended before its child.
# The last is of aarch64, with pages of 16 KiB and keys for pointer authentication.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
[ -x "$build/libexec/cairn/cairn-companion" ] || skip "this build has no --transparent"
cd "$room" || exit 1

refusal='(copy|processor)'
[ "$(uname -m)" = x86_64 ] || refusal="the program ran on x86_64 with pages of 4 KiB, and this host is $(uname -m) "

unpack() {
    rm -rf transparent
    zstd -dqc "$top/tests/released/transparent${1-}.tar.zst" | tar -x --no-same-owner || give_up "it cannot be unpacked"
}
resume() {
    run "$cairn" run --transparent -n "${1:-1}" --dir transparent -- ./tiny
}

for sample in '' -2 -3 -4 -arm; do
    echo "- the parts, the journal and the lists of mapped files of transparent$sample"
    unpack "$sample"
    run "$cairn" list transparent
    expect_text "$out" ' yes' "cairn list"
    run "$cairn" verify transparent
    cat "$out" "$err" | grep -F "transparent/transparent" >faults
    expect_text faults 'the copy of a mapped file is missing' "cairn verify"
    ! grep -v 'the copy of a mapped file is missing' faults || fail "cairn verify finds other faults"
    rm -r transparent/transparent/*/mapped
    run "$cairn" verify transparent
    expect_code 0 "cairn verify without the lists"
done

for version in 2 3 4; do
    echo "- an image of version $version"
    unpack "-$version"
    resume
    expect_code 66 "resuming version $version"
    expect_text "$err" "cannot be resumed \(rank 0 on .*$refusal" "resuming version $version"
done

echo "- the states of a script that has ended before its child"
unpack -background
run "$cairn" run --script --dir transparent -- ./tiny
expect_code 66 "resuming what a script has left"
expect_text "$err" "cannot be resumed \(rank 0 on .*$refusal" "resuming what a script has left"

echo "- an image of aarch64"
unpack -arm
resume
expect_code 66 "resuming an image of aarch64"
foreign='the program ran on aarch64 with pages of 16 KiB, and this host is'
[ "$(uname -m) $(getconf PAGESIZE)" != "aarch64 16384" ] || foreign='(copy|processor)'
expect_text "$err" "cannot be resumed \(rank 0 on .*$foreign" "resuming an image of aarch64"

echo "- run.json, the companion's states, the image, the input and the output"
unpack
resume 2
expect_code 2 "another number of ranks"
expect_text "$err" 'started with --transparent -n 1' "another number of ranks"
resume
expect_code 66 "resuming"
# The processor is checked after the image has been read, and before the copies.
expect_text "$err" "cannot be resumed \(rank 0 on .*$refusal" "resuming"
expect_no_text "$err" 'newer Cairn|warning' "resuming"
[ "$(cat "$out")" = first ] || show=$out fail "an empty file does not get the earlier output"

echo "- newer formats are refused"
cp /bin/true tiny
for file in run.json 'transparent/*/output/format'; do
    unpack
    # shellcheck disable=SC2086 # a pattern
    sed -i 's/"format": 2/"format": 3/; s/^cairn output 1/cairn output 3/' transparent/$file
    resume
    expect_code 66 "a newer $file"
    expect_text "$err" 'written by a newer Cairn' "a newer $file"
done
report
