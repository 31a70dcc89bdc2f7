#!/usr/bin/env bash
# timeout: 200
# The job farm: known numbers of primes, whoever is killed; and what a run has cost.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
cd "$room" || exit 1

expect_primes() { # expect_primes COUNT WHAT
    expect_code 0 "$2"
    expect_text "$out" "^primes  $1\$" "$2"
}

echo "- the primes below a million, on one process and on three"
run "$jobs/farm" --below 1000000
expect_primes 78498 "alone"
cp "$out" alone
run mpirun --oversubscribe -n 3 "${raw[@]}" "$jobs/farm" --below 1000000
expect_primes 78498 "three"
cmp -s "$out" alone || fail "another answer on three processes"
run "$jobs/farm" --below 3 --task 7
expect_primes 1 "one task"
run "$jobs/farm" --below 0
expect_primes 0 "no task"

echo "- process 0, which hands out the tasks, is killed, and then another one; what that has cost"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --costs --interval 0.05 --kill 0@40%,2@70% -- "$jobs/farm" --below 1000000 --work 3000
expect_primes 78498 "two deaths"
cmp -s "$out" alone || fail "another answer after two deaths"
expect_deaths 2 "two deaths"
expect_text "$err" 'response time [0-9.]+ s, of which the job took [0-9.]+ s' "costs"
expect_text "$err" 'throughput [0-9.e+]+ units of work/s, [0-9.e+]+ messages/s, ' "costs"
expect_text "$err" '[0-9]+ messages of [0-9]+ B on average, [0-9.]+ (KiB|B) in all' "costs"

echo "- the same in place"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 2 --quiet --costs --json --spares 1 --interval 0.05 --kill 0@50% -- "$jobs/farm" --below 1000000 --work 3000
expect_primes 78498 "in place"
expect_deaths 1 "in place"
sent=$(sed -n 's/^{.*"messages":\([0-9]*\),.*/\1/p' "$err")
[ "${sent:-0}" -ge 50 ] || fail "$sent messages: what the dead process had sent is not counted"

echo "- stopped on three processes, on with one, stopped again, on with four"
work=(--below 1000000 --work 20000)
begin_slowly 20000 "$cairn" run -n 3 --dir moved --interval 0.05 -- "$jobs/farm" "${work[@]}"
until_true 30 has_committed moved || fail "no snapshot on three processes"
kill -TERM "$pid"
finish
expect_code 85 "stopped on three processes"
begin_slowly 20000 "$cairn" run -n 1 --dir moved --interval 0.05 -- "$jobs/farm" "${work[@]}"
until_true 30 grep -q 'from snapshot' "$err" || fail "one process does not go on"
kill -TERM "$pid"
finish
expect_code 85 "stopped on one process"
run "$cairn" run -n 4 --dir moved -- "$jobs/farm" "${work[@]}"
expect_text "$err" 'from snapshot' "another number of processes"
expect_primes 78498 "another number of processes"
cmp -s "$out" alone || fail "another answer on another number of processes"

echo "- tasks of three kinds: killed on three processes, and finished on two"
kinds=(--kinds "palindromes,primes,collatz" --below 100000 --task 2000 --work 2000)
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --dir kinds --interval 0.05 --restarts 0 --kill 0@50% -- "$jobs/farm" "${kinds[@]}"
expect_code 69 "several kinds, killed"
run "$cairn" run -n 2 --dir kinds -- "$jobs/farm" "${kinds[@]}"
expect_text "$err" 'from snapshot' "several kinds"
expect_code 0 "several kinds"
[ "$(xargs <"$out")" = "below 100000 tasks 150 primes 9592 sum 454396537 collatz 351 start 77031 palindromes 1098 total 50045040" ] ||
    show=$out fail "the results of several kinds"

echo "- wrong arguments"
run "$jobs/farm" --kinds primes,
expect_code 3 "--kinds primes,"
run "$jobs/farm" --task 0
expect_code 3 "--task 0"
run "$cairn" run --json -- "$jobs/farm"
expect_code 2 "--json without --costs"
report
