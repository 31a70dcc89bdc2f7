#!/usr/bin/env bash
# timeout: 120
# wide
# covers: src/foundation/sealed src/foundation/rundir src/protocols/coord src/protocols/paxos/log
# covers: src/protocols/snapshot src/extras/tables tests/released/a81aea3
# What a81aea3 stored (a81aea3/) opens whole, and the same files with a higher version are refused
# as newer and stay as they are. The samples:
#
#   store      `coord` on 3 ranks: consensus logs and images; tables of four modes, with some writes
#              in images and some in REDO logs; 3 lost writes; the log of a transaction coordinator
#              that died after its decision; the tokens of `cairn serve`, and a job that it started
#   semaphore  a store image with a held semaphore, which is version 2 of the state
#   traced     a traced run of `bank`
#   local      `heat`, killed with local snapshots only, which are in disk/
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=../mpi/serve/serve_common.bash
. "$(dirname "$0")/../mpi/serve/serve_common.bash"

samples=$top/tests/released/a81aea3
cd "$room" || exit 1
ln -s "$jobs" jobs
export PATH=$jobs:$PATH CAIRN_DIR=store
clean_up_more() { end_jobs_in "$room/store"; }

unpack() {
    rm -rf "$1"
    zstd -dqc "$samples/$1.tar.zst" | tar -x --no-same-owner || give_up "$1 cannot be unpacked"
}
coord=("$cairn" run --survive --quiet -n 3 --dir store --interval off -- coord --quiet)
ask() {
    curl -sS --unix-socket store/serve.sock "${@:2}" "http://localhost/v1/$1"
}
start_server() {
    : >served
    "$cairn" serve --programs jobs >served 2>served.err &
    server=$!
    started+=("$server")
    until_true 20 grep -q sock served || give_up "the server does not start: $(cat served.err)"
}
store_is_whole() {
    local table
    {
        "$cairn" kv list config/
        for table in ep ea lp la; do
            "$cairn" kv --table "$table" list
        done
        "$cairn" kv lost tail
    } 2>/dev/null | cmp -s - "$samples/store.want"
}
transaction_is_committed() {
    "$cairn" kv transactions && [ "$("$cairn" kv --table doubt get both)$("$cairn" kv --table other get both)" = 11 ]
}
job_is() {
    ask "jobs/$job" | grep -q "\"state\":\"$1\""
}
# refused FILES STATUS COMMAND...: the command refuses FILES, a file or directory, and changes nothing.
refused() {
    local what="newer $1" before
    before=$(find "$1" -type f ! -name lock ! -name 'lease-*' -exec cksum {} + | sort)
    run "${@:3}"
    expect_code "$2" "$what"
    expect_text "$err" 'written by a newer Cairn' "$what"
    expect_no_text "$err" 'damaged|set aside' "$what"
    [ "$(find "$1" -type f ! -name lock ! -name 'lease-*' -exec cksum {} + | sort)" = "$before" ] ||
        fail "$what: changed"
}
# overwrite FILE OFFSET TEXT
overwrite() {
    printf %s "$3" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

echo "- the store, tables, losses and a transaction in doubt"
unpack store
job=$(ls store/jobs)
"${coord[@]}" >coord.err 2>&1 </dev/null &
coord_pid=$!
started+=("$coord_pid")
until_true 30 store_is_whole || fail "the store and its tables have other contents"
until_true 30 transaction_is_committed || fail "the transaction is not committed"
expect_no_text coord.err 'damaged|set aside|older image' "the store"

if has_serve; then
    echo "- the server's tokens, its service and its job"
    "$cairn" serve --socket other.sock --listen 127.0.0.1:0 >addresses &
    started+=($!)
    listener=$!
    until_true 20 grep -q sock addresses || give_up "the server does not start"
    CAIRN_TOKEN=$(awk '$1 == "read" { print $2 }' store/serve.tokens) run "$cairn" list --url "$(head -n 1 addresses)"
    expect_code 0 "a token"
    end_server "$listener"
    start_server
    ask services/shop | grep -q "\"job\":\"$job\"" || fail "the service has lost its job"
    job_is stopped || fail "the job is not stopped"
    ask "jobs/$job" -X POST >/dev/null
    until_true 30 job_is finished || fail "the job does not resume"
    grep -q "^$(grep checksum "$samples/local.want")$" "store/jobs/$job/output" || fail "the job has another result"
    end_server "$server"
fi
"$cairn" kv txn 'put ep/new 1' 'put other/new 1' --record new.jsonl >/dev/null || fail "a new transaction"
expect_text store/transactions/format '^cairn transactions 1$' "transactions"
echo 'cairn transactions 2' >store/transactions/format
refused store/transactions 66 "$cairn" kv txn 'put ep/a 1' 'put other/a 1'
"$cairn" stop store >/dev/null 2>&1
pid=$coord_pid
finish

echo "- what is written today carries its version"
for line in 'tables/copy-000000 redo' 'tables/lost/ep losses'; do
    expect_text "store/${line% *}/format" "^cairn ${line#* } 1$" "$line"
done
expect_text new.jsonl '"format":1' "a history"

echo "- a store image with a semaphore"
unpack semaphore
begin "$cairn" run --quiet -n 1 --dir semaphore --interval off -- coord --quiet
until_true 30 eval '"$cairn" kv --dir semaphore list cairn/ 2>/dev/null | grep -q semaphore/slots' ||
    fail "the semaphore is not held"
"$cairn" stop semaphore >/dev/null 2>&1
finish
expect_no_text "$err" 'damaged|set aside|older image' "a semaphore"

echo "- a trace, a history, local snapshots"
unpack traced
run "$cairn" trace check traced
expect_text "$out" '^messages: 50 received' "a trace"
expect_code 0 "a trace"
zstd -dqc "$top/tests/released/trace-3.tar.zst" | tar -x --no-same-owner # counter, and layer_ending crash
run "$cairn" trace why trace-3/counter c0:3 c1:1
expect_text "$out" 'by 1 Paxos message' "a trace of version 3"
run "$cairn" trace check trace-3/crash
expect_text "$out" '^not received: .* with tag 5' "the tail of a trace"
expect_text "$out" '^unfinished: 2 traces' "the tail of a trace"
zstd -dqc "$top/tests/released/trace-transparent.tar.zst" | tar -x --no-same-owner # plain_watched traffic
run "$cairn" trace check trace-transparent
expect_code 0 "the trace of a transparent program"
expect_text "$out" '^snapshots: 1 cut, crossed by [1-9]' "the trace of a transparent program"
run "$cairn" kv check "$samples/history.jsonl" --model linearizable
expect_text "$out" '^linearizable: kept by 6 operations' "a history"
unpack local
run "$cairn" run -n 2 --dir local --local "$room/disk" --interval shared=off,local=0.5 -- \
    heat --size 16 --steps 600 --work 5000
cmp -s "$out" "$samples/local.want" || fail "local snapshots: another result"
expect_text "$err" 'from snapshot [34]' "local snapshots"

echo "- newer versions"
acceptor=store/consensus/group-000001/acceptor-000000
replica=store/tables/copy-000000
unpack store && overwrite $acceptor/log-0000000000000001 7 2
refused $acceptor 66 "${coord[@]}"
unpack store && sed -i 's/"format": 1/"format": 2/' store/consensus/group.json
refused store/consensus 66 "${coord[@]}"
unpack store && echo 'cairn redo 2' >$replica/format
refused $replica 66 "${coord[@]}"
refused $replica 66 "$cairn" kv table redo ep
for file in image log.mark; do
    unpack store && overwrite $replica/$file 7 2
    refused $replica 66 "$cairn" kv table redo ep
done
echo 'cairn losses 2' >store/tables/lost/tail/format
refused store/tables/lost 66 "$cairn" kv lost tail
echo '{"client":"a","format":2,"unknown":true}' >newer.jsonl
refused newer.jsonl 1 "$cairn" kv check newer.jsonl --model session
refused newer.jsonl 66 "$cairn" kv put key value --record newer.jsonl
if has_serve; then
    echo 'cairn job 2' >"store/jobs/$job/format"
    start_server
    ask "jobs/$job" -X POST | grep -q '"status":409.*written by a newer Cairn' || fail "a newer job is resumed"
    ask jobs | grep -q "\"$job\",\"state\":\"newer\"" || fail "a newer job is not listed"
    end_server "$server"
    sed -i '1i # cairn tokens 2' store/serve.tokens
    refused store/serve.tokens 66 "$cairn" serve
fi

echo "- parts of format 2, as 0.2.0 writes them"
zstd -dqc "$top/tests/released/format-2/captured.tar.zst" | tar -x --no-same-owner
run "$cairn" verify captured
expect_code 0 "format 2"
run "$cairn" show captured
expect_text "$out" 'state image: process image, 1[.0]* MiB, stored in' "format 2"

echo "- run.json of a branch that was killed while it went back, as 0.2.0 writes it"
mkdir -p gone-back/snapshots/00000{7,9}
cp "$top/tests/released/back/run.json" gone-back
run "$cairn" list gone-back
expect_text "$out" '000009 .*set aside' "back"
expect_no_text "$out" '000007 .*set aside' "back"

echo "- last-number, as 0.2.0 writes it"
mkdir numbered
cp "$top/tests/released/last-number" numbered
CAIRN_KILL_WAITS=1 run "$cairn" run -n 1 --dir numbered --keep 1000 --interval 0.05 --kill 0@50% -- heat --size 48 \
    --steps 100 --work 1000
expect_code 0 "last-number"
first=$(find numbered/snapshots -mindepth 1 -maxdepth 1 -printf '%f\n' | sort | head -n 1)
[ "$((10#${first:-0}))" -gt 41 ] || fail "last-number: the first snapshot is '$first'"
report
