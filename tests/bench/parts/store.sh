# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The replicated store, replicated tables, transactions and HTTP.

# store_job RANKS PROGRAM ARGUMENT...
store_job() {
    sampled env CAIRN_DIR="$dir" CAIRN_INTERVAL=off "${launch[@]}" -n "$1" "$build/bin/$2" "${@:3}"
}

# The same on 3 ranks of which one kills itself, so mpirun's status says nothing. The election timeout
# is that of the job coord.
failing_job() {
    CAIRN_DIR=$dir CAIRN_INTERVAL=off CAIRN_SURVIVE=1 CAIRN_ELECTION=0.12 timeout 60 "${launch[@]}" \
        --mca orte_enable_recovery 1 -n 3 "$build/bin/$1" "${@:2}" 2>"$work/err" </dev/null || true
}

coord_round() {
    case $1 in
    rates) store_job 3 bench_coord 0.6 ;;
    failover) failing_job bench_coord 0.6 failover ;;
    *) CAIRN_ACCEPTORS=$1 store_job "$1" bench_coord 0.2 messages ;;
    esac
}

bench_coord() {
    local ranks
    section 'The store' 'Three ranks, durable values of 256 bytes. The baseline of puts is three processes that
        concurrently write 4 KiB and call fdatasync; that of messages is the 2(n-1) of Paxos. The failover rows set
        CAIRN_ELECTION=0.12, as the job coord does; the default is 0.4.'
    measure coord_round rates 3 5 failover
    row 'puts, 1 client' /s '>=0.8' 'rates:put 1' rates:fdatasync
    row 'puts, 1 client, absolute' /s '>=4000' 'rates:put 1'
    row 'puts, 256 in flight' /s '>=50000' 'rates:put 256'
    row 'linearizable reads, 1 client' /s '>=15000' 'rates:read 1'
    row 'linearizable reads, 256 in flight' /s '>=80000' 'rates:read 256'
    for ranks in 3 5; do
        row "messages per put, 1 client, $ranks ranks" '' '<=1.01' "$ranks:messages 1" "$ranks:paxos 1"
        row "messages per put, 256 in flight, $ranks ranks" '' '<=1' "$ranks:messages 256" "$ranks:paxos 256"
        row "bytes per put, 256 in flight vs. 1, $ranks ranks" B none "$ranks:bytes 256" "$ranks:bytes 1"
    done
    row 'failover: write pause when the leader is killed' s none failover:gap
    worst=yes row 'failover: longest write pause' s '<=0.25' failover:gap
}

modes_round() {
    store_job 3 bench_tables 0.4 all "$1"
}

# mode_row WHAT GOAL KIND SAMPLE BASELINE, for the table of $mode
mode_row() {
    row "$mode: $1" /s "$2" "$3:$mode $4" "$3:$mode $5"
}

bench_modes() {
    local mode
    section 'Replicated tables' 'Three ranks, durable values of 256 bytes. Eager puts wait for three disks, lazy
        puts for one, and the store for the faster two. The baseline of reads is a lookup in a local hash table.'
    measure modes_round one reads
    for mode in eager-primary eager-any; do
        mode_row 'puts, 1 client, vs. fdatasync on 3 ranks' '>=0.77' one put 'sync all'
        mode_row 'puts, 1 client, vs. the store' '>=1' one put store
    done
    for mode in lazy-primary lazy-any; do
        mode_row 'puts, 1 client, vs. fdatasync on 1 rank' '>=0.83' one put 'sync one'
    done
    mode=eager-any mode_row 'strong reads' '>=0.5' reads strong look-up
    for mode in {eager,lazy}-{primary,any}; do
        mode_row 'weak reads' '>=0.5' reads weak look-up
    done
    measure modes_round many # last: the disk stays busy with these bytes for a while
    for mode in eager-primary eager-any; do
        mode_row 'puts, 256 in flight, vs. the store' '>=1' many put store
    done
    for mode in lazy-primary lazy-any; do
        mode_row 'puts, 256 in flight, vs. the store' '>=2' many put store
    done
}

failover_round() {
    failing_job bench_tables 0.4 "$1" failover
}

bench_failover() {
    local mode
    section 'Table failover' "The longest pause between two acknowledged puts when rank 0, the table's primary and
        the store's leader, is killed. The baseline is the store's pause. All rows set CAIRN_ELECTION=0.12; the
        default is 0.4."
    measure failover_round {eager,lazy}-{primary,any}
    for mode in {eager,lazy}-{primary,any}; do
        row "$mode" s '<=1.5' "$mode:table" "$mode:store"
    done
    row 'lazy-any, absolute' s '<=0.05' lazy-any:table
}

# The job coord on 3 ranks in $service, until stop_service.
start_service() {
    service=$work/service
    rm -rf "$service"
    "$cairn" run --quiet "$@" -n 3 --dir "$service" -- "$build/jobs/coord" --quiet 2>"$work/service.err" &
    service_job=$!
    until "$cairn" kv --dir "$service" put bench 1 >"$work/out" 2>&1; do
        kill -0 "$service_job"
        sleep 0.1
    done
}

stop_service() {
    quietly "$cairn" stop "$service"
    wait "$service_job" || true
}

# The coordinator is killed when both tables are prepared (tests/mpi/preload/mortal.c).
locks_round() {
    local -A moment=([2pc]=synced [paxos]=8)
    (MORTAL_AT=${moment[$1]} LD_PRELOAD=$build/tests/preload_mortal.so "$cairn" kv --dir "$service" \
        txn 'add a/n 1' 'add b/n 1' --commit "$1" || true) >"$work/out" 2>&1
    timed "$cairn" kv --dir "$service" --table a put n 0
}

bench_locks() {
    section 'Transactions' 'Time for a put to a key that a killed coordinator left locked.'
    start_service --survive
    quietly "$cairn" kv --dir "$service" table create a --eager --primary
    quietly "$cairn" kv --dir "$service" table create b --eager --primary
    measure locks_round 2pc paxos
    stop_service
    row 'two-phase commit' s '<=0.5' 2pc:time
    row 'Paxos Commit' s '<=0.5' paxos:time
}

http_round() {
    sampled "$build/bin/bench_http" "$service" "$(head -n 1 "$work/addresses")" \
        "$(awk '$1 == "run" { print $2 }' "$service/serve.tokens")" "$server"
}

bench_http() {
    local server request
    section 'HTTP' "cairn serve in front of 3 ranks, with values of 256 bytes. The baseline of weak GETs and 304s is
        a plain libmicrohttpd server; that of other requests is 64 clients of the job's own Unix sockets. With
        \"a key each\", every connection reads a different key."
    [ -x "$build/bin/bench_http" ] || { not_measured HTTP 'built without libmicrohttpd' && return; }
    start_service --interval off
    "$cairn" serve --dir "$service" --listen 127.0.0.1:0 >"$work/addresses" &
    server=$!
    until grep -q sock "$work/addresses"; do
        kill -0 "$server"
        sleep 0.1
    done
    measure http_round
    kill "$server"
    stop_service
    for request in 'weak GET' 304; do
        row "$request, 64 TCP connections, vs. plain libmicrohttpd" /s '>=0.4' "tcp $request" library
    done
    for request in PUT 'strong GET' 'strong GET, a key each'; do
        row "$request, 64 connections to serve.sock" /s '>=0.4' "unix $request" "sockets $request"
        row "$request, 64 TCP connections" /s none "tcp $request" "sockets $request"
    done
    for request in PUT 'strong GET'; do
        row "$request, TCP, vs. 64 requests pipelined on one socket of the job" /s none "tcp $request" \
            "pipelined $request"
    done
    worst=yes row 'worst latency of a change to 64 event streams' s '<=0.05' event
    row 'fraction of a core used by 64 idle event streams' '' '<=0.005' idle
}
