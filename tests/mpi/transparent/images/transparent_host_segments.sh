#!/usr/bin/env bash
# The POSIX segments that all ranks of a host map are saved once, within the sum of the ranks' limits.
# They roll back, and come back into an empty /dev/shm, also in a step of a job script.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../../script/common.sh"

shm=cairn-segments-$$
gates=$room/gates
mib=5 # of each of the three segments
program=("$(reachable "$tools/plain_host_segments")" "$gates" 2 "/$shm" "$mib")

clean_up_more() {
    left_over | grep -vx "$$" | xargs -r kill -KILL 2>/dev/null
    rm -f "/dev/shm/$shm"-*
}

# begin_case WHAT OPTION... -- COMMAND...
begin_case() {
    echo "- ${what:=$1}"
    command=(--interval off "${@:2}")
    fresh
    rm -rf "$gates" && mkdir "$gates"
    begin_transparent "${command[@]}"
    await_text "$out" '^phase 1:'
}

# expect_saved MIB ATTEMPT: the packs and the segments of that attempt have so much, and their records.
expect_saved() {
    local bytes
    bytes=$(find "$dir" -type f \( -name 'pack-*' -o -name "segment-*-$2-*" \) -printf '%s\n' |
        awk '{ sum += $1 } END { print sum }')
    [ $((bytes >> 20)) -eq "$1" ] || fail "$what: snapshot $2 has $((bytes >> 20)) MiB instead of $1"
}

resume_and_end() {
    touch "$gates"/{1,2}
    run_transparent "${command[@]}"
    expect_code 0 "$what"
    expect_no_text "$err" warning "$what"
    expect_text "$out" '^phase 2:' "$what"
    what=
}

export CAIRN_TEMPORARY_SIZE=$((mib + 1))
begin_case "the ranks of mpirun" -n 3 -- "${program[@]}"
expect_saved 0 0 # each segment was empty when its first rank mapped it
stop_run "$dir"
expect_saved $((3 * mib)) 1
begin_transparent "${command[@]}"
await "the ranks" has_computed 2
kill_program 1 && await "the ranks" has_computed 3
take_snapshot
kill_program 2 && await "the ranks" has_computed 4
stop_run "$dir"
expect_no_text "$err" warning "$what"
rm "/dev/shm/$shm"-*
resume_and_end

begin_case "slices" -n 3 -- "${program[@]}" slices
expect_saved 0 0
take_snapshot
expect_saved $((3 * mib)) 1
kill_program 1 && await "the ranks" has_computed 2
stop_run "$dir"
rm "/dev/shm/$shm"-*
resume_and_end

write_job <<<"mpirun -n 3 ${program[*]}"
unset CAIRN_TEMPORARY_SIZE
begin_case "a step" --script -- "$job"
stop_run "$dir"
expect_saved $((3 * mib)) 1
rm "/dev/shm/$shm"-*
resume_and_end

export CAIRN_TEMPORARY_SIZE=$((mib - 1))
begin_case "beyond the sum of the limits" -n 3 -- "${program[@]}"
stop_run "$dir"
expect_count "$err" "snapshots lack /dev/shm/$shm-.: " 1
resume_and_end
report
