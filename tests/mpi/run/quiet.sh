#!/usr/bin/env bash
# timeout: 240
# Heartbeats reach `cairn run` summed up: a round costs the same operations on DIR at 4 and at 24
# ranks, and a stopped rank is named without hiding the ranks below it in the tree.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir
rounds=12

# of PATTERN: the operations that match.
of() {
    awk -v pattern="$1" '$2 " " $3 ~ pattern { sum += $1 } END { print sum + 0 }' "$room/counts"
}

# expect_between PATTERN LOW HIGH
expect_between() {
    local count
    count=$(of "$1")
    ((count >= $2 && count <= $3)) || show=$room/counts fail "$what: $count of '$1' instead of $2 to $3"
}

# The same bounds hold for every number of ranks. The window may cut through a tick of the
# supervisor, and turns lag behind their round by the depth of the tree.
check_operations() {
    local ticks renewals turns=$((4 * (rounds + 4)))
    what="$* ranks"
    echo "- $what"
    rm -rf "$dir"
    LINGER_TIMES=1000 begin_lasting 100 "$top/tests/operations" record "$room/trace" \
        "$cairn" run --quiet --dir "$dir" --interval off --restarts 0 -n "$@" -- \
        "$jobs/heat" --size 24 --steps 100000 --work 100
    until_true 60 ranks_show "$dir" "$1" 'phase running .* step [1-9]' || give_up "$what: it does not run"
    until_true 20 grep -q '"computing"' "$dir/log/events.jsonl" || give_up "$what: its start is not recorded"
    timeout "$patience" "$top/tests/operations" count "$room/trace" "$dir" "$rounds" >"$room/counts" ||
        give_up "$what: no rounds"
    must_kill "$(rank_pid "$dir" 2)"
    finish
    expect_text "$err" 'rank 2 was killed' "$what"

    ticks=$(of '^open-read stop$')
    echo "  $rounds rounds, $ticks ticks of the supervisor: $(of '^open') opens, $(of '^stat') stats"
    expect_between '^open-write status/summary$' "$rounds" "$rounds"
    expect_between '^open-read status/wish$' "$rounds" "$rounds"
    expect_between '^open-write status/host-N$' 1 "$turns"
    expect_between '^stat run.json$' "$rounds" $((rounds + turns))
    expect_between '^open-read status/summary$' $((ticks - 1)) $((ticks + 1))
    expect_between '^open-read status/host-N$' $((ticks - 1)) $((ticks + 1))
    expect_between '^open-write log/alive$' 0 $((ticks + 1))
    expect_between '^open-read snapshot-requests$' 0 $((ticks / 2 + 1))
    # A thread renews the lease every 2 s, however slow the ticks are, and reads the lock to its end.
    renewals=$(awk '$2 == "seconds" { print int($1 / 2) + 2 }' "$room/counts")
    expect_between '^rename(at2?)? lock.holder/' 0 "$renewals"
    expect_between '^pread64 lock$' 0 $((2 * renewals))
    # A leader that loses the CPU causes an election, which writes to the acceptors' logs.
    grep -Ev ' (status|status/(summary|wish|host-N)|log/alive|run.json|stop|transactions/N.log|seconds)$' \
        "$room/counts" |
        grep -Ev ' (snapshot-requests$|lock$|lock.holder/|consensus/group-N/acceptor-N)' >"$room/others"
    [ ! -s "$room/others" ] || show=$room/others fail "$what: other files are used"
}

if strace --follow-forks --seccomp-bpf --quiet=all --output=/dev/null --trace=%file true 2>/dev/null; then
    check_operations 4
    check_operations 24
else
    left_out "operations on DIR: strace is missing, or may not trace"
fi

# With 8 ranks, ranks 1, 3 and 5 have a child each. The job needs all ranks for every step.
for stopped in 3 0; do
    what="rank $stopped is stopped"
    echo "- $what"
    rm -rf "$dir"
    LINGER_TIMES=200 begin_lasting 100 "$cairn" run --quiet --dir "$dir" --interval off -n 8 --restarts 0 \
        --hang-timeout "$slowness" -- "$jobs/heat" --size 24 --steps 100000 --work 100
    until_true 30 ranks_show "$dir" 8 'phase running .* step [1-9]' || give_up "$what: it does not run"
    kill -STOP "$(rank_pid "$dir" "$stopped")"
    until_true 20 test -s "$dir/status/summary-00000$((stopped + 1))" || fail "$what: its child does not publish"
    finish
    expect_code 69 "$what"
    named="rank $stopped \([^ ]*\)"
    expect_text "$err" "s: $named.* stalled at step [0-9]+; no response from $named;" "$what"
done

report
