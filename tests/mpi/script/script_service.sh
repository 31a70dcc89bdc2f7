#!/bin/bash
# A script with a step is a service of systemd, which sends SIGTERM to all of its processes. Once
# others can write its images, `cairn resume` refuses them, and its own command warns.
in_memory=yes readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/mpi/script/notice.bash
. "$(dirname "$0")/notice.bash"

# shellcheck disable=SC2016 # for the inner shell
as_user+=(sh -c 'SYSTEMD_EXEC_PID=$$ exec "$@"' sh)
command=(--script --interval off -- "$job")

what="SIGTERM to all processes"
begin_transparent "${command[@]}"
allow_round 0
await_step 1
allow_round 1
job_processes | xargs kill -TERM 2>/dev/null
finish
expect_code 85 "$what"
expect_no_text "$err" 'warning|killed' "$what"
has_committed "$(step_dir 1)" || give_up "$what: the step has no last snapshot"
run "${as_user[@]}" "$cairn" status "$(step_dir 1)"
expect_text "$out" "to resume .* resume $dir\$" "the status of a stopped step"

what="an image that others can write"
chmod g+w "$dir"/snapshots/*/*-000000.h5
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 73 "$what"
expect_text "$err" '000000.h5 can be written by other users, so nothing .* is executed' "$what"

what="the user's own command"
begin_transparent "${command[@]}"
await_text "$err" 'warning: .*000000.h5 can be written by other users' && kill_job
chmod -R go-w "$dir"

what="the resume"
touch "$room"/round-{2,3}
begin_transparent "${command[@]}"
expect_all_rounds
report
