#!/usr/bin/env bash
# wide
# covers: src/rank/channel src/rank/runtime src/protocols/spanning
# A snapshot of a81aea3 holds a broadcast, a reduction and a gather that one of 7 ranks had completed.
# The others complete them after the restart. A failure in that launch leads to a relaunch.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"

cd "$room" || exit 1
zstd -dqc "$top/tests/released/a81aea3/collectives.tar.zst" | tar -x --no-same-owner || give_up "no sample"
export PATH=$tools:$PATH
export CAIRN_RENUMBER_STEPS=1 # the program's steps are only labels, and begin at 0 in every launch

begin "$cairn" run -n 7 --spares 1 --dir collectives --interval off -- program_released_collectives gate
until_true 30 grep -q 'the first round is complete' "$err" || give_up "the collectives are not completed"
until_true 30 ranks_show collectives 7 'phase running' || give_up "the job does not run"
must_kill "$(rank_pid collectives 1)"
until_true 60 grep -q '; restart 1 ' "$err" || fail "no relaunch"
touch gate
finish
expect_code 0 "the resumed job"
expect_text "$err" 'resumed a collective of an older Cairn' "the reason for the relaunch"
report
