#!/usr/bin/env bash
# timeout: 120
# wide
# covers: src/foundation/os/lock src/foundation/rundir src/command/supervisor
# Two runs on different hosts in one DIR, on a file system whose flock is local to a host (GPFS) or
# absent (Lustre with noflock): the second one is refused. fence.sh has hosts that seem dead.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/../serve/serve_common.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
dir=$room/dir
mkdir "$dir"
echo first >"$room/first" && echo second >"$room/second"

on_host() {
    echo env CLUSTER_BOOT_ID="$room/$1" LD_PRELOAD="$tools/preload_cluster.so" CAIRN_DIR="$dir" CAIRN_INTERVAL=0.2 CAIRN_KEEP=10000
}

# shellcheck disable=SC2046 # words
begin mpirun --oversubscribe -n 2 $(on_host first) "$tools/program_endings" steps
until_true 30 rank_shows "$dir" 1 'phase running' || fail "the first run does not begin"
until_true 30 eval '"$cairn" list "$dir" | grep -q " yes$"' || fail "the first run takes no snapshot"
first=$pid
# shellcheck disable=SC2046
run mpirun --oversubscribe -n 2 $(on_host second) "$tools/program_endings" steps
[ "$code" -ne 0 ] || fail "two runs are at work in one DIR"
expect_text "$err" 'another run is using this directory' "the second run"
# shellcheck disable=SC2046
run $(on_host second) "$cairn" run --quiet -n 2 --dir "$dir" -- "$tools/program_endings" steps
expect_code 2 "cairn run beside it"
expect_text "$err" 'is in use by another .cairn run.' "cairn run beside it"

echo "- clients on the second host see that the job is alive"
mkdir "$room/view" && ln -s "$dir/lock" "$dir/lock.holder" "$room/view" # its sockets are out of reach
# shellcheck disable=SC2046
run $(on_host second) "$cairn" kv --dir "$room/view" --timeout 0.2 get key
expect_code 75 "cairn kv"
expect_text "$err" 'held by process [0-9]+ on ' "cairn kv"
if has_serve; then
    # shellcheck disable=SC2046
    $(on_host second) "$cairn" serve --socket "$room/serve.sock" >"$room/serve" &
    server=$!
    started+=("$server")
    until_true 20 grep -q sock "$room/serve" || give_up "the server does not start"
    run curl -sS --unix-socket "$room/serve.sock" http://localhost/v1/jobs/current
    expect_text "$out" '"state":"running"' "cairn serve"
    run curl -sS --unix-socket "$room/serve.sock" -X DELETE http://localhost/v1/jobs/current/snapshots/1
    expect_text "$out" 'the job is running' "deleting a snapshot"
    end_server "$server"
fi
touch "$dir/enough"
pid=$first
finish
expect_code 0 "the first run"

echo "- it has let go"
# shellcheck disable=SC2046
run mpirun --oversubscribe -n 2 $(on_host second) "$tools/program_endings" steps
expect_code 0 "a run after it"

export CAIRN_RENUMBER_STEPS=1
for kind in local absent; do
    echo "- cairn run where flock is $kind"
    dir=$room/$kind
    command=(env CLUSTER_FLOCK="$kind" "$cairn" run -n 2 --dir "$dir" --interval 0.2 -- "$tools/program_endings" steps)
    # shellcheck disable=SC2046
    begin $(on_host first) "${command[@]}"
    until_true 30 has_committed "$dir" || give_up "$kind: no snapshot"
    # shellcheck disable=SC2046
    expect_text <($(on_host second) CLUSTER_FLOCK="$kind" "$cairn" status "$dir") ': running' "$kind: status"
    for host in first second; do
        # shellcheck disable=SC2046
        run $(on_host "$host") "${command[@]}"
        expect_code 2 "$kind: another run on the $host host"
        expect_text "$err" 'is in use by another .cairn run. \(process [0-9]+ on first\)' "$kind"
    done
    must_kill "$pid"
    touch "$dir/enough"
    # shellcheck disable=SC2046
    run $(on_host first) "${command[@]}"
    expect_code 0 "$kind: resuming on the same host"
    expect_no_text "$err" 'checking for up to' "$kind: resuming on the same host"
done
report
