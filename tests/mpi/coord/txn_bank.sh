#!/usr/bin/env bash
# A bank whose accounts are in three tables. The coordinator of a transfer is stopped between any
# two of its messages, and an auditor reads all accounts. The auditor waits, or finds the same sum.
# With the locks switched off (mutant_unlocked.c) it must find another sum.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
export CAIRN_DIR=$room/dir
tables=(north south west)

begin "$cairn" run --quiet -n 3 --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
until_true 30 "$cairn" kv put ready 1 || give_up "the job does not serve"
for table in "${tables[@]}"; do
    "$cairn" kv table create "$table" --eager --primary || give_up "table $table"
done
"$cairn" kv txn --timeout "$patience" 'put north/money 1000' 'put south/money 1000' 'put west/money 1000' \
    >/dev/null || give_up "the accounts cannot be opened"

# audit SECONDS: prints the sum, or "waits".
audit() {
    local said
    said=$("$cairn" kv txn --timeout "$1" 'get north/money' 'get south/money' 'get west/money' 2>"$room/why")
    case $? in
    0) awk '{ sum += $2 } END { print sum }' <<<"$said" ;;
    75) echo waits ;;
    *) cat "$room/why" ;;
    esac
}

is_stopped_or_over() {
    is_stopped "$1" || is_dead "$1"
}

# transfers COMMAND WAY SECONDS [PATTERN]: one for each point, or until the auditor has found such
# a sum. $sums has what it found at each.
transfers() {
    local point coordinator table
    sums=()
    for ((point = 1; point <= 60; point++)); do
        MORTAL_AT=$point MORTAL_STOPS=yes LD_PRELOAD=$tools/preload_mortal.so "$1" kv txn --commit "$2" \
            --timeout "$patience" 'add north/money -30' 'add south/money 20' 'add west/money 10' >/dev/null &
        coordinator=$!
        started=("$pid" "$coordinator")
        until_true 30 is_stopped_or_over "$coordinator" || give_up "$2: no end at point $point"
        if ! is_stopped "$coordinator"; then
            wait "$coordinator" || fail "$2: an undisturbed transfer ended with status $?"
            started=("$pid")
            return
        fi
        for table in "${tables[@]}"; do # behind what the coordinator has sent
            "$cairn" kv --table "$table" put point "$point" >/dev/null || fail "$2: a put to $table"
        done
        sums+=("$(audit "$3")")
        kill -CONT "$coordinator"
        wait "$coordinator" || fail "$2: the transfer of point $point ended with status $?"
        [ "$(audit "$patience")" = 3000 ] || fail "$2: another sum after the transfer of point $point"
        if [ $# -gt 3 ] && [[ ${sums[-1]} =~ ^($4)$ ]]; then
            started=("$pid")
            return
        fi
    done
    fail "$2: no end after $point points"
}

found() { # PATTERN
    printf '%s\n' "${sums[@]}" | grep -Ecx "$1"
}

other_sum='29[0-9]0|30[1-9]0'
for way in 2pc paxos; do
    transfers "$cairn" $way 0.2
    echo "- $way: ${sums[*]}"
    [ "$(found '3000|waits')" -eq ${#sums[@]} ] || fail "$way: the auditor found another sum"
    [ "$(found waits)" -gt 0 ] || fail "$way: the auditor met no lock"

    transfers "$tools/mutant_unlocked" $way "$patience" "$other_sum"
    echo "- $way without locks: ${sums[*]}"
    [ "$(found "$other_sum")" -gt 0 ] || fail "$way without locks: the auditor found no other sum"
done

"$cairn" kv put coord/stop now >/dev/null
finish
expect_code 0 "the job"
report
