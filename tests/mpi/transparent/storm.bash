# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# Runs of plain_storm. Read after tests/mpi/transparent/common.sh.

storm=("$(reachable "$build/tests/plain_storm")" "$work/enough")

# New lines prove that all ranks have got past the last snapshot. A resumed run first writes those
# of $room/shown again.
await_rounds() {
    await_text "$out" '^round ' $(($(grep -hsc '^round ' "$out" "$room/shown" | sort -n | tail -n 1) + 2))
}

# kill_often COUNT KILLER: the run takes snapshots by itself, and the function KILLER kills a
# program. Some kills follow the first snapshot after a restore, which falls among repeats and
# handshakes.
kill_often() {
    local i restored=0
    for ((i = 1; i <= $1; i++)); do
        ((i > 1 && RANDOM % 3 == 0)) || await_rounds
        await "a snapshot" has_snapshot_above "$restored"
        nap "0.0$((RANDOM % 10))"
        "$2"
        await_recoveries "$i"
        restored=$(newest_snapshot)
    done
    await_rounds
}

# end_storm WHAT: the run ends with the right output.
end_storm() {
    : >"$work/enough"
    finish
    expect_code 0 "$1"
    cp "$out" "$room/shown"
    awk '$0 != "round " NR { last = $0; others++ }
        END { exit others != 1 || last != $0 || last != "all messages came once, whole and in order" }' "$room/shown" ||
        show=$room/shown fail "$1: wrong output"
    rm "$room/shown"
}
