#!/usr/bin/env bash
# timeout: 200
# Updates of a shared counter are lost, and each guard prevents that; those that ask by messages
# send as many as the theory says.
in_memory=yes
. "$(dirname "$0")/../common.sh"

counts() { # counts GUARD LOST [MESSAGES]
    run "$cairn" run --quiet --trace -n 3 --dir "$room/dir" -- "$jobs/counter" --additions 12 --guard "$1"
    expect_code 0 "$1"
    expect_text "$out" "^additions  36\$" "$1"
    expect_text "$out" "^lost       $2\$" "$1"
    [ $# -lt 3 ] || expect_text "$out" "^messages   $3, in theory $3: " "$1"
}

races() { # races HOW_MANY WHAT
    run "$cairn" trace check --races "$room/dir"
    expect_code 0 "check: $2"
    expect_text "$out" "^shared keys: 37 writes, $1 concurrent with the one before\$" "$2"
    expect_text "$out" "^shared keys: [0-9]+ reads, $1 concurrent with the next write\$" "$2"
}

echo "- without a guard additions are lost, and the trace names who did not know of whom"
counts none '[1-9][0-9]*'
races '[1-9][0-9]*' "no guard"
expect_text "$out" '^race: [0-2]:[0-9]+ writes the key counter, revision [0-9]+, and [0-2]:[0-9]+ writes .*: they are concurrent$' "no guard"
for guard in lock semaphore monitor; do
    echo "- $guard: nothing is lost"
    counts $guard 0
    races 0 $guard
done
echo "- the guards that ask by messages send as many as the theory says"
counts lamport 0 $((36 * 3 * 2))
races 0 lamport
expect_text "$out" '^receives from anybody: [0-9]+, of which [1-9][0-9]* could have taken another message$' "lamport"
counts ricart-agrawala 0 $((36 * 2 * 2))

echo "- wrong arguments"
run "$cairn" run --quiet -n 2 --dir "$room/dir" -- "$jobs/counter" --guard luck
expect_code 3 "an unknown guard"
expect_text "$err" '^counter: --guard luck: must be none, lock, ' "an unknown guard"
report
