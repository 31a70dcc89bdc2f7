#!/usr/bin/env bash
# SIGTSTP pauses the programs on other hosts without a false failure, and rank 0 there gets input
# that arrives afterwards.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
use_named_hosts
printf '%s\n' 'one slots=1' 'two slots=2' >"$room/hosts"
mkfifo "$room/pipe"
out=$room/out err=$room/err show=$room/err

set -m # SIGTSTP has no effect on a process group without a parent in its session
"$cairn" run --transparent --dir "$dir" -n 2 --spares 1 --hostfile "$room/hosts" -- \
    "$tools/plain_streams" lines=1 copy=1 >"$out" 2>"$err" <"$room/pipe" &
pid=$!
set +m
started+=("$pid")
exec {writer}>"$room/pipe"
await_text "$out" '^rank [01] line' 2
kill -TSTP "$pid"
for id in "$pid" "$(program_of 0)" "$(companion_of 1)" "$(program_of 1)"; do
    await "process $id to pause" is_stopped "$id"
done
echo typed >&"$writer"
exec {writer}>&-
kill -CONT "$pid"
finish
expect_code 0 "a paused run"
expect_text "$out" '^typed$' "a paused run"
expect_deaths 0 "a paused run"
report
