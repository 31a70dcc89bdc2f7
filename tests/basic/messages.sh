#!/usr/bin/env bash
# A Chandy-Lamport snapshot has the messages in flight, Lamport clocks order the events of a trace,
# and a deadlock is reported.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

what="a bank whose money is under way" dir=$work/cairn-bank
start cairn run -n 3 -- bank --transfers 1000000000
await "transfers" rank_shows "$dir" 0 ' done [1-9]'
must cairn snapshot
must_kill "$(rank_pid "$dir" 0)"
await_text "$err" 'restarted from snapshot'
stop_run
must cairn run -n 1 --dir audit -- bank --audit "$dir"
expect_count "$said" 'right: accounts [0-9]+ [+] in flight .* = 300000,' 2

what="a trace"
must cairn run -n 3 --dir traced --trace -- farm --below 90000 --task 90000 --kinds primes,collatz
must cairn trace check traced
must cairn trace list traced
read -r task task_clock _ < <(grep 'local event: primes' "$said")
read -r end end_clock _ < <(grep '^0:.*leaves' "$said")
[ "$task_clock" -lt "$end_clock" ] || fail "$what: the clock of a task is not below that of the end"
must cairn trace why traced "$task" "$end"
expect_said "^$task is before $end"
must cairn trace draw --output diagram.svg traced
expect_text "$work/diagram.svg" '<svg' "$what"

what="a deadlock"
run "${as_user[@]}" cairn run -n 3 --watch deadlock -- philosophers --order left
expect_code 86 "$what"
expect_text "$err" "all of Coffman's conditions hold" "$what"
report
