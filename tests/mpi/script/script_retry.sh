#!/usr/bin/env bash
# A workflow tool retries a task with the same --dir in another working directory.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

write_job <<EOF
echo first >result
echo waiting
until [ -L $room/gate ]; do sleep 0.1; done
echo second >>result
EOF
retry=$room/retry
mkdir "$retry" && give "$retry"

stop_first_attempt() {
    rm -f "$room/gate"
    begin_transparent --script -- "$job"
    await_text "$out" waiting
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    ln -s open "$room/gate"
}

run_retry() {
    run "${as_user[@]}" env -C "$retry" "$cairn" "$@" --dir "$dir" -- "$job"
}

what="the retry is refused"
stop_first_attempt
run_retry
expect_code 2 "$what"
expect_text "$err" "has its files in $work, and not in this working directory" "$what"
expect_lines "$work/result" "$what" first

what="--start-over leaves the old directory alone"
run_retry --start-over
expect_code 0 "$what"
expect_lines "$work/result" "$what" first
expect_lines "$retry/result" "$what" first second

what="cairn run warns"
stop_first_attempt
run_retry run --quiet --script
expect_code 0 "$what"
expect_text "$err" "warning: .* has its files in $work, .* it continues there" "$what"
expect_lines "$work/result" "$what" first second
report
