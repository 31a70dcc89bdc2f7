#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/rank/recovery src/rank/membership src/protocols/recovery
# Many random SIGKILLs in one run, in place: heat and scan finish with the same answer as undisturbed,
# and without a new launch.
#
#   recover_many.sh [KILLS] [JOB...]      default: 5 kills, heat and scan;
#                                         also there: layer, an MPI program
#
# Every kill is of a process drawn at random, at a moment drawn at random after all were at work again; one in four is of two
# at once, so that a majority of those that vote may go. SEED=n repeats their choices.
. "$(dirname "$0")/../common.sh"

limit=${LIMIT:-280}
kills=${1:-5}
shift || true
names=("$@")
[ ${#names[@]} -gt 0 ] || names=(heat scan)
seed=${SEED:-$((RANDOM * 32768 + RANDOM))}
RANDOM=$((seed % 32768))
dir=$room/dir
n=4
echo "seed $seed (SEED=$seed repeats it)"

# Longer than the kills take: each waits longer in its steps until they have happened.
heat=("$jobs/heat" --size 240 --steps $((120 * kills)) --work 2000)
scan=("$jobs/scan" --read-rate "$((800 / kills))K" --group-by origin --agg 'count,mean(delay),max(delay)' "$top/data/flights")
layer=("$tools/layer_recover" $((30 * kills)) 2000)

running() {
    has_committed "$dir" && ranks_show "$dir" "$n" 'phase running'
}

# All processes are at work, as DIR says, and live.
at_work() {
    local i now
    running || return 1
    for ((i = 0; i < n; i++)); do
        now=$(pid_of "$i")
        { [ -n "$now" ] && [ -d "/proc/$now" ] && ! grep -q '^State:.Z' "/proc/$now/status"; } || return 1
    done
}

kill_some() {
    local first=$((RANDOM % n)) second=$((RANDOM % n)) victims victim
    victims=("$(pid_of "$first")")
    if [ $((RANDOM % 4)) -eq 0 ] && [ "$second" -ne "$first" ] && [ $((happened + 1)) -lt "$kills" ]; then
        victims+=("$(pid_of "$second")")
    fi
    for victim in "${victims[@]}"; do
        kill -KILL "$victim" 2>/dev/null && happened=$((happened + 1))
    done
}

# Of what the leaders said.
replaced() {
    sed -n 's/^cairn: ranks\? \([0-9, and]*\) recovered in place .*/\1/p' "$err" | grep -Eo '[0-9]+' | wc -l
}

for name in "${names[@]}"; do
    declare -n job=$name
    run "$cairn" run --quiet -n $n --dir "$dir" --interval off -- "${job[@]}"
    expect_code 0 "undisturbed $name"
    cp "$out" "$room/expected"
    rm -rf "$dir"
    begun=$(date +%s.%N)
    happened=0
    work=2000
    [ "$name" != scan ] || work=10000 # its wait for --read-rate
    LINGER_TIMES=20 begin_lasting $work "$cairn" run --dir "$dir" -n $n --spares "$kills" --interval 0.1 \
        --restarts 100 -- "${job[@]}"
    while [ "$happened" -lt "$kills" ] && kill -0 "$pid" 2>/dev/null; do
        until_true 60 at_work || fail "$name: not at work again within 60 s"
        sleep "$(awk -v r=$((RANDOM % 100)) 'BEGIN { print r / 100 }')"
        kill_some
    done
    let_go
    finish
    expect_code 0 "$name"
    cmp -s "$out" "$room/expected" || fail "$name: another answer"
    [ "$happened" -eq "$kills" ] || fail "$name: $happened of $kills kills happened"
    relaunches=$(grep -c '; restart [0-9]* of ' "$err" || true)
    [ "$relaunches" -eq 0 ] || fail "$name: $relaunches new launches"
    printf '%s: %u kills, %u processes replaced, %u new launches, %.0f s\n' "$name" "$happened" \
        "$(replaced)" "$relaunches" "$(awk -v a="$begun" -v b="$(date +%s.%N)" 'BEGIN { print b - a }')"
    [ -z "${KEEP_ERR-}" ] || cp "$err" "$KEEP_ERR-$name"
    rm -rf "$dir"
done
report
