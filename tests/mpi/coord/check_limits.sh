#!/usr/bin/env bash
# timeout: 60
# wide
# covers: src/extras/tables/history src/extras/tables/cli
# `cairn kv check` refuses what exceeds its limits, names the limit, and takes little memory for that.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

# refused TEXT FILE OPTION...: with 600 MB of data at most.
refused() {
    run prlimit --data=600000000 "$cairn" kv check --model linearizable "${@:2}"
    expect_code 1 "$1"
    expect_text "$err" "$1" "$1"
}
# repeat TEXT COUNT
repeat() {
    yes "$1" | head -n "$2" | tr -d '\n'
}

refused 'line 1: longer than the limit of 16 MiB' /dev/zero

echo "{\"client\":\"a\",\"begin\":1,\"read\":[$(repeat '{},' 300000){}]}" >"$room/values"
refused 'more than the limit of 500000 JSON values' "$room/values"
echo "{\"client\":\"a\",\"begin\":1,\"write\":[{\"key\":\"k\",\"value\":\"$(repeat '\",' 600000)\"}]}" >"$room/string"
run "$cairn" kv check --model linearizable "$room/string"
expect_code 0 "commas in a string are no values"

echo "{\"client\":\"a\",\"begin\":1,\"write\":[$(printf '{"key":"%s"},' $(seq 4096)){\"key\":\"0\"}]}" >"$room/writes"
refused 'more than the limit of 4096 keys' "$room/writes"

# 62 concurrent writes, and a read of a value that nobody wrote: every subset has to be tried.
for client in $(seq 62); do
    echo "{\"client\":\"$client\",\"begin\":1,\"end\":9,\"write\":[{\"key\":\"k\",\"value\":\"$client\"}]}"
done >"$room/wide"
echo '{"client":"r","begin":1,"end":9,"read":[{"key":"k","value":"none"}]}' >>"$room/wide"
refused 'needs more than --memory' "$room/wide"
tail -n 15 "$room/wide" >"$room/narrow"
refused 'needs more than --memory' "$room/narrow" --memory 1
run "$cairn" kv check --model linearizable "$room/narrow" --memory 64
expect_code 65 "with enough memory"
report
