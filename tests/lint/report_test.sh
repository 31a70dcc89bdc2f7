#!/usr/bin/env bash
# tests/report on what this ctest really writes: CI fails on a failure, and on a skip that is not
# listed, whether of a whole test or of a part.
set -eu
report=$(cd "$(dirname "$0")" && pwd)/../report
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

# expect STATUS CI TOTALS COMMAND: the report on a passing test and on one that runs COMMAND.
expect() {
    local status=0
    printf 'add_test(good true)\nadd_test(other sh -c "%s")\n' "$4" >CTestTestfile.cmake
    echo 'set_tests_properties(other PROPERTIES SKIP_RETURN_CODE 77)' >>CTestTestfile.cmake
    ctest --output-junit results.xml >/dev/null 2>&1 || true
    CI=$2 "$report" results.xml >out || status=$?
    [ "$status" -eq "$1" ] && [ "$(tail -n 1 out)" = "$3" ] && return
    echo "FAILED: with CI='$2' the status is $status, and the totals are: $(tail -n 1 out)"
    exit 1
}

expect 0 true '2 passed, 0 failed, 0 skipped' 'true'
expect 1 '' '1 passed, 1 failed, 0 skipped' 'exit 1'
expect 0 '' '1 passed, 0 failed, 1 skipped' 'echo SKIPPED: no reason; exit 77'
expect 1 true '1 passed, 1 failed, 1 skipped' 'echo SKIPPED: no reason; exit 77'
expect 1 true '1 passed, 1 failed, 1 skipped' 'exit 77'
expect 1 true '2 passed, 1 failed, 0 skipped' 'echo first; echo SKIPPED: a part'
expect 0 true '1 passed, 0 failed, 1 skipped' 'echo SKIPPED: registers: this processor does not say; exit 77'
