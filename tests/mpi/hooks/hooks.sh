#!/usr/bin/env bash
# A hook carries a real device through snapshots and restores. One that fails, hangs or is killed
# loses no saved work.
as_caller=yes # the device may be closed to others
# shellcheck source=tests/mpi/hooks/common.sh
. "$(dirname "$0")/common.sh"
(: <>/dev/net/tun) 2>/dev/null || skip "/dev/net/tun cannot be opened"
program=("$holder" device /dev/net/tun)

carry "two ranks with a device" -n 2 -- "${program[@]}"
cmp -s "$work/log" "$work/log1" || fail "$what: the ranks differ"
for rank in 0 1; do # each call has the program's one process, also after a restore
    calls=$(sed -n "s/^\([a-z]*\) $rank \([01]\) 1$/\1\2/p" "$room/events" | tr '\n' ' ')
    pairs='(save0 continue0 )*'
    # The first attempt of a stop keeps the program stopped. A repeated one lets it run on (companion/hold.c).
    stop='(save1 |(save1 continue1 )+save1 (continue1 )?)'
    [[ $calls =~ ^$pairs(save0\ )?restore0\ $pairs${stop}restore0\ $pairs(save0\ )?$ ]] ||
        fail "$what: rank $rank had the calls $calls"
done

status_has() {
    "${as_user[@]}" "$cairn" status "$dir" 2>&1 | tr -s ' \n' ' ' | grep -Eq "$1"
}

# refused PATTERN: a request for a snapshot fails for that reason.
refused() {
    ! "${as_user[@]}" "$cairn" snapshot "$dir" >"$room/said" 2>&1 || fail "$what: a snapshot was taken"
    await "'$1' in the status" status_has "$1"
}

begin_held "failures" --interval off --hook "$hook" -- "${program[@]}"
open_gates 0 && await_gate 1 && take_snapshot
fault hook-save 'echo the licence is busy; exit 3'
refused 'save. has failed \(exit status 3\): the licence is busy'
fault hook-save 'kill -KILL $$'
refused 'save. has failed \(exit status 137\)'
mend && open_gates 1 && await_gate 2
fault hook-continue 'exit 4' && take_snapshot
await_text "$err" 'continue. has failed \(exit status 4\)'
refused 'continue. has failed'
mend && stop_run "$dir"
fault hook-restore 'echo no licence; exit 5' && resume_run && finish
expect_text "$err" 'cannot be resumed .*restore. has failed \(exit status 5\): no licence. It is kept' "$what"
expect_code 66 "$what"
fault hook-restore 'exec sleep infinity' && resume_run
await "the wait in the status" status_has "waiting for the hook's .restore"
stop_run --strict "$dir"
# shellcheck disable=SC2016 # for the hook
fault hook-restore 'rm "$room/faults/hook-restore"; kill -KILL $$' && open_gates 2 3 && resume_run
await_text "$err" 'restore. has failed \(exit status 137\)'
end_case continued "${results[@]}"

# The first call of the stop misses the device, as if the program had opened it just afterwards.
begin_held "an obstacle that appears after the call" --interval off --hook "$hook" -- "${program[@]}"
open_gates 0 && await_gate 1
# shellcheck disable=SC2016 # for the hook
fault hook-save 'rm "$room/faults/hook-save"; exit 0'
stop_run "$dir"
show=$room/said expect_no_text "$room/said" 'no last snapshot' "$what"
open_gates 1 2 3 && resume_run
end_case continued "${results[@]}"

what="bad options"
run_transparent --hook ./absent -- true
expect_code 2 "$what" && expect_text "$err" "no executable program './absent'" "$what"
report
