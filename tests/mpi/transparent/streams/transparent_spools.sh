#!/usr/bin/env bash
# wide
# covers: src/foundation/rundir src/transparent/companion src/transparent/standin
# A job that fits on its disk without Cairn fits with it: the copies of its streams give way.
# A resume is then exact, or says what it lacks.
#
#   transparent_spools.sh [SECTION...]
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"

small_disk 64m || skip "a small disk needs root"
small=$room/small dir=$room/small/run data=$room/data
head -c 30M /dev/urandom | base64 >"$data" # 41 MiB
gate='gate() { : >"at-$1"; until [ -e "$1" ]; do sleep 0.05; done; }; '

# start SCRIPT: appends its output to a file on the small disk. $feed is the command for its input.
start() {
    compose "${long_grace[@]}" -n 1 --interval off -- sh -ec "$gate$1"
    start_again
}

# start_again [FILE]
start_again() {
    err=$room/err show=$room/err
    if [ -n "$feed" ]; then
        "${as_user[@]}" "${cairn_line[@]}" >>"${1-$small/out}" 2>"$err" < <($feed "$data") &
    else
        "${as_user[@]}" "${cairn_line[@]}" >>"${1-$small/out}" 2>"$err" <"$input" &
    fi
    pid=$!
    started+=("$pid")
}

# kill_after_snapshot: the job has the gates `half` and `end`.
kill_after_snapshot() {
    await_arrival half && take_snapshot
    touch "$work/half"
    await_arrival end && kill_job
    touch "$work/end"
}

expect_data() {
    finish
    expect_code 0 "$what"
    cmp "$small/out" "$data" || fail "$what: the output is wrong"
    expect_no_text "$err" 'not exact|NOT EXACT|lacks|damaged' "$what"
}

halves='{ head -c 20M; gate half; cat; gate end; }'

expect_refusal() {
    finish
    expect_code 66 "$what: $1"
    expect_text "$err" 'standard output lacks earlier lines.*>>.*--force.*--start-over' "$what: $1"
}

# A refusal changes nothing, so the right file still serves.
other_file() {
    start "$halves <../data" && kill_after_snapshot
    expect_count "$err" 'keeps no copy of standard output.*resume with >>' 1
    mv "$small/out" "$small/kept"
    start_again && expect_refusal "an empty file"
    echo other >"$small/out"
    start_again && expect_refusal "other text"
    start_again "$small/new" && expect_refusal "a new name"
    begin "${as_user[@]}" bash -o pipefail -c '"$@" | wc -c' - "${cairn_line[@]}"
    expect_refusal "a new pipe"
    mv "$small/kept" "$small/out"
    start_again && expect_data
}

forced() {
    start "$halves <../data" && kill_after_snapshot
    : >"$small/out"
    cairn_line=("$cairn" --force "${cairn_line[@]:1}")
    start_again && finish
    expect_code 0 "$what"
    expect_text "$err" 'warning: standard output lacks the first' "$what"
    tail -c +$(((20 << 20) + 1)) "$data" | cmp - "$small/out" || fail "$what: the rest is wrong"
}

emptied_meanwhile() {
    start 'cat ../data; gate end'
    await_arrival end && await "the output" cmp -s "$small/out" "$data"
    : >"$small/out" && touch "$work/end" && finish
    expect_code 0 "$what"
    expect_text "$err" 'warning: something else has emptied .* apart from the beginning that was dropped' "$what"
}

# The file gets its lines only at the end, so they are not dropped.
owed_file() {
    start '{ head -c 36M; gate half; cat; } <../data'
    await_arrival half && kill -TERM "$pid" && finish
    expect_text "$err" 'its only copy, so resume with >>' "$what"
    touch "$work/half" && mount -o remount,size=80m "$small"
    cairn_line=("$cairn" resume "$dir")
    start_again /dev/null && expect_data
}

slow_reader() {
    mount -o remount,size=24m "$small"
    compose "${long_grace[@]}" -n 1 --interval off -- cat ../data
    "${as_user[@]}" "${cairn_line[@]}" 2>"$room/err" </dev/null | { sleep 2 && cmp - "$data"; }
    [ "${PIPESTATUS[*]}" = '0 0' ] || fail "$what: $(cat "$room/err")"
}

emptied_log() {
    compose "${long_grace[@]}" -n 1 --interval off -- sh -ec "$gate$halves <../data"
    "${as_user[@]}" "${cairn_line[@]}" >"$small/out" 2>&1 </dev/null &
    pid=$!
    started+=("$pid")
    kill_after_snapshot
    "${as_user[@]}" "${cairn_line[@]}" >"$small/out" 2>&1 </dev/null
    code=$?
    expect_code 66 "$what"
    grep -aq 'lacks earlier lines' "$small/out" || fail "$what: the loss is not reported"
}

emptied_without_snapshot() {
    start 'cat ../data; gate end'
    await_arrival end && kill_job
    touch "$work/end" && : >"$small/out"
    start_again && expect_data
}

# The lines since the snapshot cannot be taken back, and must not come twice.
own_failure() {
    start '{ head -c 1M; gate half; cat; } <../data; [ -e end ]'
    await_arrival half && take_snapshot
    touch "$work/half" && finish
    expect_code 1 "$what"
    touch "$work/end"
    cairn_line=("$cairn" resume "$dir")
    start_again && expect_data
}

different_output() {
    compose "${long_grace[@]}" --interval off -- sh -ec "${gate}gate half; date +%N; cat ../data; gate end"
    start_again && kill_after_snapshot
    start_again && finish
    expect_code 88 "$what"
    expect_count "$err" 'NOT EXACT: standard output .* no whole copy' 1
    tail -n +2 "$small/out" | cmp - "$data" || fail "$what: lines are lost"
}

# start_serial SCRIPT [FILE]: a command without a launcher writes the file itself.
start_serial() {
    compose "${long_grace[@]}" --interval off -- sh -c "$gate$1"
    err=$room/err show=$room/err
    "${as_user[@]}" "${cairn_line[@]}" >"${2-$small/out}" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

own_file() {
    start_serial 'head -c 99M ../data' && expect_data
    start_serial 'cat ../data' && expect_data
    start_serial "$halves <../data" && kill_after_snapshot
    start_again && expect_data
}

# The output fits only once, also after a stop.
own_file_resumed() {
    local script='{ head -c 1k; gate half; head -c 99M; } <../data'
    mount -o remount,size=52m "$small"
    start_serial "$script"
    await_arrival half && kill -TERM "$pid" && finish
    touch "$work/half" && start_serial "$script" && expect_data
}

# The copy does not fit into DIR.
own_file_elsewhere() {
    mount -o remount,size=32m "$small"
    ln -sf "$work/out" "$small/out"
    start_serial '{ head -c 1M; gate half; head -c 99M; } <../data'
    await_arrival half && take_snapshot && kill_program 0
    touch "$work/half" && expect_data
}

# The script ignores the failure, as most programs do.
own_file_is_full() {
    local dir=$room/state/run command
    for command in 'head -c 99M' cat; do
        rm -f "$work"/*half && : >"$small/out" && mount -o remount,size=8m "$small"
        start_serial "{ head -c 1M; gate half; $command; :; } <../data 2>/dev/null"
        await_arrival half && take_snapshot
        touch "$work/half" && finish
        expect_code 74 "$what"
        expect_text "$err" 'standard output: No space' "$what"
        mount -o remount,size=64m "$small"
        start_again && expect_data
    done
}

piped_input() {
    feed="cat"
    start 'head -c 30M; gate half; cat'
    await_arrival half && take_snapshot && kill_job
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
    await_arrival half && kill -TERM "$pid" && finish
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

changed_input_file() {
    input=$work/input
    cp "$data" "$input"
    start 'head -c 1M; gate half; cat'
    await_arrival half && take_snapshot
    echo other | dd of="$input" bs=1M seek=30 conv=notrunc status=none
    touch "$work/half" && finish
    expect_code 66 "$what"
    expect_text "$err" 'standard input has changed' "$what"
    cp "$data" "$input"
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
    await_arrival half && kill_job
    touch "$work/half"
    start_again && expect_data
}

# The snapshot lies within a block that is dropped afterwards.
start_substitution() {
    echo "$gate { head -c 20000001; gate half; cat; gate end; } <../data >&3" >"$work/job"
    cairn_line=(bash -c '"$0" "${@:2}" --interval off sh -e job 3> >(cat >"$1"); s=$?; wait $!; exit $s'
        "$cairn" "$small/out" --dir "$dir" "${long_grace[@]}")
    start_again "$room/log" && await_arrival half
    "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
    touch "$work/half"
    await_arrival end
}

substitution() {
    start_substitution
    await "all output" cmp -s "$small/out" "$data"
    kill_program 0
    touch "$work/end"
    expect_data
    expect_count "$err" 'keeps no copy of what is written to descriptor 3' 1
}

new_reader() {
    start_substitution && kill_job
    touch "$work/end"
    start_again "$room/log" && finish
    expect_code 66 "$what"
    expect_text "$err" 'for descriptor 3 were dropped.*--force' "$what"
    cairn_line+=(--force)
    start_again "$room/log" && finish
    expect_code 0 "$what, --force"
    local lacking
    lacking=$(sed -n 's/.*descriptor 3 gets its output without the first \([0-9]*\) bytes.*/\1/p' "$err")
    cmp "$small/out" "$data" 0 "$lacking" || fail "$what: the rest of the output is wrong"
}

[ $# -gt 0 ] || set -- other_file forced emptied_log emptied_meanwhile emptied_without_snapshot different_output \
    own_failure owed_file slow_reader piped_input dropped_input stopped_reader input_file changed_input_file \
    copied_input_file step own_file own_file_resumed own_file_elsewhere own_file_is_full substitution new_reader
for what; do
    echo "- ${what//_/ }"
    fresh && rm -rf "${small:?}"/* && : >"$small/out" && give "$small"
    mount -o remount,size=64m "$small"
    feed='' input=/dev/null
    "$what"
done
report
