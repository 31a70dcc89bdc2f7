#!/usr/bin/env bash
# CAIRN_RECORD: a job writes its own history, which keeps the models that its tables promise and
# breaks others. It can be read after a kill, and a file that cannot be written ends the job.
#
#   record.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

job() { # FILE PROCESSES WHAT
    rm -rf "$room/dir"
    CAIRN_RECORD=$1 run "$cairn" run --quiet --restarts 0 -n "$2" --dir "$room/dir" -- "$tools/program_record" "$3"
}

checks() { # FILE MODEL CODE
    run "$cairn" kv check "$1" --model "$2"
    expect_code "$3" "${1##*/}: $2"
}

# --- every call is there, and what is eager keeps all models ---
job "$room/all" 3 all
expect_code 0 "a job that records"
grep -v '"table":"lazy"' "$room/all" >"$room/eager"
grep -v '"table":"eager-any"' "$room/all" >"$room/ordered"
checks "$room/eager" linearizable 0
checks "$room/eager" serializable 0
checks "$room/ordered" prefix 0
checks "$room/all" convergent 0
ended=$(grep -v '"table"' "$room/all" | grep -c '"end"')
[ "$ended" -eq $((3 * 14)) ] || fail "$ended operations on the store have ended"
for table in eager eager-any lazy; do
    begun=$(grep -c "\"end\".*\"write\":..\"table\":\"$table\",\"key\":\"k\",\"value\":\"begun\"" "$room/all")
    [ "$begun" -eq 3 ] || fail "table $table: $begun puts that were begun have ended"
done

# --- copies that have not heard of each other do not agree ---
CAIRN_SHIP=60 job "$room/diverged" 3 diverge
expect_code 0 "a job that diverges"
checks "$room/diverged" convergent 65

# --- what was under way is of unknown outcome, and half a line does no harm ---
job "$room/killed" 1 die
[ "$code" -ne 0 ] || fail "the job was not killed"
[ "$(grep -v '"end"' "$room/killed" | grep -c '"value":"open"')" -eq 2 ] || fail "not open: $(cat "$room/killed")"
printf '{"client":"killed","beg' >>"$room/killed"
checks "$room/killed" linearizable 0
expect_text "$err" 'line 3 is cut off' "half a line at the end"
job "$room/killed" 1 all
checks "$room/killed" linearizable 0
expect_text "$err" 'line 3 is cut off' "half a line in the middle"
echo '{"client":"bad","beg' >>"$room/killed"
checks "$room/killed" linearizable 1

# --- files that cannot be written ---
job "$room/missing/history" 1 all
[ "$code" -ne 0 ] || fail "a folder that is missing"
expect_text "$err" 'missing/history: CAIRN_RECORD cannot be opened' "a folder that is missing"
job /dev/full 1 all
expect_code 73 "a full disk"
expect_text "$err" 'CAIRN_RECORD cannot be written: No space' "a full disk"
report
