#!/bin/bash
# A rank's neighbours share its pool: its port stays small whatever they send, a snapshot has the
# messages that lie there, and a full pool is emptied by a rank that waits for something else.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

ranks=6
begin_transparent -n "$ranks" --interval off -- "$(reachable "$build/tests/plain_pool")"
await_text "$err" '^at the gate' "$ranks"
port=$(inspect find "/proc/$(companion_of 0)/fd" -lname '/memfd:cairn-disposable *')
kib=$(($(inspect stat -Lc %b "$port") / 2))
((kib > 0 && kib <= 1664)) || fail "the port of rank 0 has $kib KiB"

take_snapshot
kill_program 0
await_recoveries 1
: >"$work/go"
finish
expect_code 0 "after the restore"
expect_text "$out" '^all messages are right$' "after the restore"
report
