#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/transparent/companion/hook.c src/transparent/companion/cuda-hook.sh
# The order, the timeouts and the way back of `--hook cuda`, against a stand-in for cuda-checkpoint
# and a TUN device with a GPU's name. It says nothing about NVIDIA's driver.
as_caller=yes # it makes a device node
# shellcheck source=tests/mpi/hooks/common.sh
. "$(dirname "$0")/common.sh"
gpu=$room/dev/nvidia0
mkdir "$room/dev" "$room/bin" && ln -s "$holder" "$room/bin/cuda-checkpoint"
(cp -a /dev/net/tun "$gpu" && : <>"$gpu") 2>/dev/null || skip "no device node can be made"
PATH=$room/bin:$PATH

# begin_gpu WHAT OPTION... -- COMMAND...: it has one snapshot from before it opens the device.
begin_gpu() {
    begin_held "$1" --interval off --keep 1 --hook cuda "${@:2}"
    await_gate 0 && take_snapshot
    open_gates 0 && await_gate 1
}

write_job <<'EOF'
number=1 "$holder" device "$1" &
"$holder" device "$1" && wait
EOF
begin_gpu "two processes" --script -- "$job" "$gpu"
await "the second process" grep -qx 'gate 1' "$work/log1"
expect_text "$err" 'warning: .*has never run on a GPU' "$what"
kill -USR1 "$pid" && await_text "$err" 'acts only at the last snapshot of a stop'
[ ! -s "$room/calls" ] || fail "$what: the hook has acted before the stop"
stop_run "$dir"
mv "$room/bin" "$room/away" && resume_run && finish # a missing tool must not cost the snapshot
expect_text "$err" 'cuda-checkpoint is not in PATH. It is kept' "$what"
mv "$room/away" "$room/bin" && resume_run
open_gates 1 2 3
end_case continued "${results[@]}"
[ "$(xargs <"$room/calls")" = 'lock lock checkpoint checkpoint restore restore unlock unlock' ] ||
    show=$room/calls fail "$what: the order is wrong"
expect_no_text "$err" 'connections' "$what"

for how in error hang; do
    begin_gpu "a restore ends in: $how" --hook-timeout 5 -- "$holder" device "$gpu"
    stop_run "$dir" && fault restore "$how" && resume_run
    await_text "$err" 'so it returns to snapshot [0-9]+, and will not be saved in that way again'
    open_gates 1 2 3
    end_case continued "${results[@]}"
    [ "$(grep -c restore "$room/calls")" = 1 ] || fail "$what: the restore was repeated"
done

for how in crash hang; do
    begin_gpu "a lock ends in: $how" --hook-timeout 5 -- "$holder" device "$gpu"
    saved=$(newest_snapshot)
    fault lock "$how" && stop_run --force "$dir"
    [ "$(newest_snapshot)" = "$saved" ] || fail "$what: a snapshot was taken"
    open_gates 1 2 3 && resume_run --force
    end_case continued "${results[@]}"
done

begin_gpu "a forked child keeps the device" -- "$holder" device "$gpu" fork
stop_run --force "$dir"
show=$room/said expect_text "$room/said" 'no last snapshot was taken: .*nvidia0' "$what"

# A rehearsal needs a job that takes some time by itself.
write_job <<'EOF'
(for _ in {1..40}; do sleep 0.1; done && ln -s open "$room/gate-1") &
"$holder" device "$1" && rm stamp0 "$room/gate-1"
EOF

# rehearse STATUS PATTERN
rehearse() {
    open_gates 0 2 3
    "${as_user[@]}" "$cairn" rehearse --hook cuda "$job" "$gpu" >"$out" 2>&1 </dev/null
    code=$?
    show=$out expect_code "$1" "$what"
    show=$out expect_text "$out" "$2" "$what"
}
new_case "a rehearsal" && mend && : >"$room/calls"
rehearse 0 'gives the same results'
expect_text "$room/calls" '^restore$' "$what"
new_case "a rehearsal whose restore is slow" && fault restore slow
rehearse 0 'gives the same results'
new_case "a rehearsal whose restore fails" && fault restore error
rehearse 1 'differs from an undisturbed one'
new_case "a rehearsal whose stop fails" && mend && fault checkpoint error
rehearse 1 'cannot be saved'
report
