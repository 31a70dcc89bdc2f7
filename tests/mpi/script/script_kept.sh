#!/usr/bin/env bash
# What --force rolls back of a step's file is kept where the warning says, also when the step has
# ended. If DIR has no space for it, nothing is taken away.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

what="a forced rollback"
fresh
small_disk 100m && give "$room/small" && dir=$room/small/run
echo old >"$work/state" && give "$work/state"
write_job <<END
mpirun -n 1 sh -c "\$gated; echo own 1<>state; echo written; until [ -e '$room/end' ]; do sleep 0.1; done" step
END
begin_transparent --script --interval off -- "$job"
await_text "$out" 'step begins'
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || give_up "no snapshot" # this waits for the step too
open_ranks
await_text "$out" written
kill_job
touch "$room/end"

if [ "$dir" = "$room/small/run" ]; then
    head -c 101M /dev/zero >>"$work/state"
    run "${as_user[@]}" "$cairn" resume "$dir" --force
    expect_code 73 "a full disk"
    expect_text "$err" 'No space left.*nothing was taken away' "a full disk"
    [ "$(stat -c %s "$work/state")" -eq $((4 + (101 << 20))) ] || fail "a full disk: the file was changed"
fi

echo "the user's" >"$work/state"
run "${as_user[@]}" "$cairn" resume "$dir" --force
expect_code 0 "$what"
expect_lines "$work/state" "$what" own
kept=$(sed -n 's/.*warning: .* is kept in //p' "$err")
expect_lines "$kept$work/state" "$what: what is kept" "the user's"
report
