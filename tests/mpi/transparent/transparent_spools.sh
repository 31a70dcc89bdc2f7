#!/usr/bin/env bash
# wide
# covers: src/foundation/rundir src/transparent/companion src/transparent/standin
# A job that fits on its disk without Cairn fits with it: the copies of its streams and the manifest
# give way. A resume is then exact, or says what it lacks.
#
#   transparent_spools.sh [SECTION...]
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/common.sh"

small_disk 64m || skip "a small disk needs root"
small=$room/small dir=$room/small/run data=$room/data
head -c 30M /dev/urandom | base64 >"$data" # 41 MiB
gate='gate() { : >"at-$1"; until [ -e "$1" ]; do sleep 0.05; done; }; '

# start SCRIPT: appends its output to a file on the small disk. $feed is the command for its input.
start() {
    compose "${long_grace[@]}" -n 1 --interval off -- sh -ec "$gate$1"
    start_again
}

start_again() {
    err=$room/err show=$room/err
    if [ -n "$feed" ]; then
        "${as_user[@]}" "${cairn_line[@]}" >>"$small/out" 2>"$err" < <($feed "$data") &
    else
        "${as_user[@]}" "${cairn_line[@]}" >>"$small/out" 2>"$err" <"$input" &
    fi
    pid=$!
    started+=("$pid")
}

reach() {
    await "the gate $1" test -e "$work/at-$1"
}

# kill_after_snapshot: the job has the gates `half` and `end`.
kill_after_snapshot() {
    reach half && take_snapshot
    touch "$work/half"
    reach end && kill_job
    touch "$work/end"
}

expect_data() {
    finish
    expect_code 0 "$what"
    cmp "$small/out" "$data" || fail "$what: the output is wrong"
    expect_no_text "$err" 'not exact|NOT EXACT|lacks|damaged' "$what"
}

halves='{ head -c 20M; gate half; cat; gate end; }'

output() {
    start "$halves <../data" && kill_after_snapshot
    expect_count "$err" 'keeps no copy of standard output.*resume with >>' 1
    start_again && expect_data
}

emptied_output() {
    start "$halves <../data" && kill_after_snapshot
    : >"$small/out"
    start_again && finish
    expect_code 74 "$what"
    expect_text "$err" 'standard output lacks earlier lines' "$what"
    tail -c +$(((20 << 20) + 1)) "$data" | cmp - "$small/out" || fail "$what: the rest is wrong"
}

emptied_log() {
    compose "${long_grace[@]}" -n 1 --interval off -- sh -ec "$gate$halves <../data"
    "${as_user[@]}" "${cairn_line[@]}" >"$small/out" 2>&1 </dev/null &
    pid=$!
    started+=("$pid")
    kill_after_snapshot
    "${as_user[@]}" "${cairn_line[@]}" >"$small/out" 2>&1 </dev/null
    code=$?
    expect_code 74 "$what"
    grep -aq 'lacks earlier lines' "$small/out" || fail "$what: the loss is not reported"
}

emptied_without_snapshot() {
    start 'cat ../data; gate end'
    reach end && kill_job
    touch "$work/end" && : >"$small/out"
    start_again && expect_data
}

different_output() {
    start 'gate half; date +%N; cat ../data; gate end' && kill_after_snapshot
    start_again && finish
    expect_code 0 "$what"
    expect_text "$err" 'warning: standard output is not exact' "$what"
    tail -n +2 "$small/out" | cmp - "$data" || fail "$what: lines are lost"
}

piped_input() {
    feed="cat"
    start 'head -c 30M; gate half; cat'
    reach half && take_snapshot && kill_job
    expect_text "$err" 'keeps no copy of standard input' "$what"
    touch "$work/half"
    feed='sed 200000s/./?/' start_again && finish
    expect_code 2 "$what: other input"
    start_again && expect_data
}

# The program reads all the time, and must not lose what follows its last snapshot.
stopped_reader() {
    feed="cat"
    start 'head -c 10M; : >at-half; until [ -e half ]; do head -c 256K; sleep 0.01; done; cat'
    reach half && kill -TERM "$pid" && finish
    expect_code 85 "$what"
    touch "$work/half"
    start_again && expect_data
}

dropped_input() {
    feed="cat"
    start "$halves" && kill_after_snapshot
    start_again && finish
    expect_code 66 "$what"
    expect_text "$err" 'repeat the command with the same input' "$what"
    mount -o remount,size=100m "$small"
    start_again && expect_data
}

input_file() {
    input=$data
    start "$halves" && kill_after_snapshot
    expect_text "$err" 'no space for a copy of standard input' "$what"
    start_again && expect_data
}

# The copy fits at first.
copied_input_file() {
    input=$data
    mount -o remount,size=120m "$small"
    start "$halves" && kill_after_snapshot
    expect_text "$err" 'keeps no copy of standard input' "$what"
    start_again && expect_data
}

# A step does not wait for its script, so this one prints each piece when the last has arrived.
step() {
    mount -o remount,size=80m "$small"
    cat >"$work/job.sh" <<END
#!/bin/sh
mpirun -n 1 sh -ec '$gate for i in \$(seq 0 20); do
    head -c 2M; [ \$i != 15 ] || gate half
    until [ \$(stat -c %s ../small/out) -ge \$((i << 21)) ]; do sleep 0.05; done
done <../data'
END
    chmod a+rx "$work/job.sh"
    compose "${long_grace[@]}" --script --interval off -- ./job.sh
    start_again
    reach half && kill_job
    touch "$work/half"
    start_again && expect_data
}

manifest() {
    start 'gate half; name=$(printf %0200d 0); for i in $(seq 6000); do : >$name$i; done
        head -c 900K ../data >../small/result; gate end'
    reach half && take_snapshot
    fallocate -l $(($(df -k --output=avail "$small" | tail -n 1) - 2000))K "$small/filler"
    touch "$work/half"
    reach end && rm "$small/filler" && take_snapshot && kill_job
    expect_count "$err" "the list of the program's files was dropped" 1
    touch "$work/end"
    run "${as_user[@]}" "$cairn" resume "$dir"
    expect_code 0 "$what"
    expect_text "$err" 'warning: .*dropped on a nearly full disk, so it is unknown' "$what"
}

[ $# -gt 0 ] || set -- output emptied_output emptied_log emptied_without_snapshot different_output piped_input \
    dropped_input stopped_reader input_file copied_input_file step manifest
for what; do
    echo "- ${what//_/ }"
    fresh && rm -rf "${small:?}"/* && : >"$small/out" && give "$small"
    mount -o remount,size=64m "$small"
    feed='' input=/dev/null
    "$what"
done
report
