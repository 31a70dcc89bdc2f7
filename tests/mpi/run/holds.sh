#!/usr/bin/env bash
# Holds starve no snapshot and no stop, and those that need each other do not deadlock.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/../../basic/common.sh"
dir=$work/cairn-job.sh
line=(cairn -v --interval off --grace "$patience" "$job")

# within NAME [COMMAND...] notes its begin, and runs the command once the file NAME exists.
cat >"$work/within" <<EOF
#!/bin/sh
echo "\$1 \$(cairn status --resumes)" >>'$results'
until [ -e "$room/\$1" ]; do sleep 0.05; done
shift
"\$@"
EOF
chmod a+rx "$work/within"

begin_case() {
    rm -rf "$dir" "$results" "$room"/{first,second,next}
    start "${line[@]}"
    await_text "$results" '^first'
}

await_refusal() {
    await "an attempt that fails ($what)" grep -rq 'is tried again' "$dir/log"
}

# The second hold either asks for the snapshot, or has begun.
has_second_decided() {
    grep -q '^second' "$results" || compgen -G "$dir/snapshot-requests/reply-*"
}

has_ended_or_gone_on() {
    ! still_lives "$pid" || grep -q '^second' "$results"
}

what="a hold that would overlap an open one waits for the stop"
write_job <<EOF
cairn hold ./within first &
until [ -e '$room/next' ]; do sleep 0.05; done
cairn hold ./within second
wait
EOF
begin_case
must cairn stop --timeout 0
await_refusal
: >"$room/next"
await "the second hold ($what)" has_second_decided
! grep -q '^second' "$results" || give_up "$what: it has begun"
: >"$room/first"
finish
expect_code 85 "$what"
: >"$room/second"
start "${line[@]}"
finish
expect_code 0 "$what"
expect_lines "$results" "$what" 'first 0' 'second 1'

what="a series of holds ends with the first snapshot after the request to stop"
write_job <<EOF
cairn hold ./within first
cairn hold ./within second
EOF
begin_case
must cairn stop --timeout 0
await "the longest pause between attempts ($what)" grep -rq 'retry 5 of' "$dir/log"
: >"$room/first"
await "the end of the run, or the second hold" has_ended_or_gone_on
: >"$room/second"
finish
expect_code 85 "$what"
expect_lines "$results" "$what" 'first 0'
expect_count "$dir/log/events.jsonl" '"event":"snapshot"' 1

what="a nested hold does not wait"
write_job <<<"cairn hold ./within first cairn hold ./within second"
begin_case
must cairn snapshot --timeout 0
await_refusal
: >"$room/first"
await "the second hold ($what)" has_second_decided
expect_text "$results" second "$what"
: >"$room/second"
finish
expect_code 0 "$what"

what="a hold that an open one needs begins in the end"
write_job <<EOF
cairn hold ./within first &
until [ -e '$room/next' ]; do sleep 0.05; done
cairn hold true && cairn hold touch '$room/first'
wait
EOF
begin_case
must cairn snapshot --timeout 0
await_refusal
: >"$room/next"
finish
expect_code 0 "$what"

command -v python3 >/dev/null || report
what="Python's holds nest, also over a fork"
cp "$top/packaging/python/under_cairn.py" "$work"
cat >"$work/nest.py" <<EOF
import os, under_cairn

with under_cairn.hold():
    os.system("./within first")
    with under_cairn.hold():
        if os.fork() == 0:
            with under_cairn.hold():
                os.system("./within second")
            os._exit(0)
        os.wait()
EOF
write_job <<<"python3 nest.py"
begin_case
must cairn snapshot --timeout 0
await_refusal
: >"$room/first"
await "the second hold ($what)" has_second_decided
expect_text "$results" second "$what"
: >"$room/second"
finish
expect_code 0 "$what"
report
