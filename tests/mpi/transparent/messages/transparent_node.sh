#!/usr/bin/env bash
# timeout: 120
# What a host with many ranks depends on: a rank that computes has seven threads, also after a
# snapshot, and only one rank reads the libraries for the first snapshot.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes readme_form=yes
. "$(dirname "$0")/../common.sh"
ranks=$(seq 0 5)

threads_of() {
    local companion
    companion=$(companion_of "$1") && { echo "$companion" && below "$companion"; } | xargs ps -o nlwp= -p |
        awk '{ sum += $1 } END { print sum }'
}

# Three ranks keep the consensus log, which takes two more threads.
has_few_threads() {
    local rank threads sum=0
    for rank in $ranks; do
        threads=$(threads_of "$rank") || return
        sum=$((sum + threads))
    done
    ((sum <= 6 * 7 + 3 * 2))
}

# A line for each companion, with the bytes that it has read.
count_reads() {
    local rank
    for rank in $ranks; do
        "${ordinary[@]}" sed -n 's/^rchar: //p' "/proc/$(companion_of "$rank")/io"
    done
}

begin_transparent -n 6 --interval off -- "$(reachable "$build/bin/mpi_idle")" rest
await_text "$out" '^rank . rests' 6
await "seven threads for a rank" has_few_threads
count_reads >"$room/before"
take_snapshot
count_reads >"$room/after"
await "seven threads for a rank after a snapshot" has_few_threads

# A library is read for its digest and for its copy, and the copy is read back. If each rank made its
# own digest, there would be eight passes.
libraries=$(du -sb "$dir"/transparent/*/mapped | cut -f1)
bytes=$(paste "$room/before" "$room/after" | awk '{ sum += $2 - $1 } END { printf "%.0f", sum }')
echo "- the companions have read $bytes bytes for $libraries of libraries"
if [ ! -e /proc/self/io ]; then
    left_out "the bytes that are read: this kernel does not count them"
elif ((bytes < libraries || bytes > 7 * libraries)); then
    fail "the libraries are not read once for all ranks"
fi

for rank in $ranks; do
    kill -HUP "$(program_of "$rank")"
done
finish
expect_code 0 "the run"
report
