#!/usr/bin/env bash
# timeout: 120
# A script as one would have written it for commit 8245fe9: its commands, options and exit statuses,
# and what it prints for programs.
in_memory=yes
. "$(dirname "$0")/../mpi/common.sh"

cd "$room" || exit 1
export PATH=$build/bin:$PATH
heat=("$jobs/heat" --size 64 --steps 400 --work 2000)

# expect CODE COMMAND...
expect() {
    run "${@:2}"
    expect_code "$1" "${*:2}"
}

names() { # NAME...: in the JSON of the last command
    local name
    for name in "$@"; do
        expect_text "$out" "\"$name\": *[^ ]" "a name in JSON"
    done
}

echo "- exit statuses"
expect 0 cairn --version
expect 2 cairn run --nonsense -- true
expect 1 cairn list nowhere
expect 69 cairn kv get key --dir nowhere
expect 3 cairn run --dir wrong -n 1 -- "$jobs/heat" --size nothing
expect 69 cairn run --dir given-up -n 2 --restarts 0 --kill 1@20% -- "${heat[@]}"

echo "- a run with most of its options, killed"
expect 0 cairn run -n 2 --interval off --quiet --dir undisturbed -- "${heat[@]}"
cp "$out" expected
CAIRN_KILL_WAITS=1 begin cairn run --processes 2 --dir D --start-over --interval 0.1 --keep 3 --clock vector --restarts 5 --hang-timeout 300 \
    --wait-timeout 300 --grace 60 --kill 1@50% --launcher mpirun --mpirun-args '--map-by slot' --obey-stop --take-over 5 -- "${heat[@]}"
finish
expect_code 0 "killed"
expect_text "$err" '^cairn: run: rank 1 was killed \(signal 9\); restart 1 of 5' "killed"
expect_text "$err" '^cairn: restarted from snapshot [0-9]+ \(step [0-9]+, taken ' "killed"
cmp -s "$out" expected || fail "killed: another answer"

echo "- stopped by cairn stop; what is there; the same command goes on"
begin_slowly 2000 cairn run -n 2 --spares 1 --copies partner --interval auto --mtbf 3600 --dir S -- "${heat[@]}"
until_true 30 rank_shows S 1 'phase running activity [1-9]' || fail "it does not begin"
"$cairn" stop --timeout 120 S >"$room/stop" 2>&1 || fail "cairn stop: $(cat "$room/stop")"
finish
expect_code 85 "stopped"
expect 0 cairn list --json S
names number committed step processes bytes messages usable why
expect 0 cairn list --quick S
expect 0 cairn show S --json
names number job run committed step processes arguments parts process whole lamport states name kind type shape channels
expect 0 cairn verify --json S
names number committed whole files bytes faults
expect 0 cairn prune S --keep 1 --json
names removed
expect 0 cairn run -n 3 --dir S -- "${heat[@]}"
cmp -s "$out" expected || fail "gone on with: another answer"

echo "- cairn kv"
export CAIRN_DIR=$room/K
cairn run -n 3 --dir K -- "$jobs/coord" >service 2>&1 </dev/null &
service=$!
started+=("$service")
answers() { cairn kv status; }
until_true 30 answers || give_up "no service"
expect 0 cairn kv put config/rate 300K
revision=$(cat "$out")
expect 0 cairn kv get config/rate --json
names key value modified created version
expect 1 cairn kv cas config/rate 500K --modified $((revision + 1))
expect 0 cairn kv cas config/rate 500K --modified "$revision"
expect 1 cairn kv cas config/rate 700K --absent
[ "$(cairn kv get config/rate)" = 500K ] || fail "get: not what was put"
[ "$(cairn kv watch config/ --prefix --from "$revision" --count 2 | cut -f 2-)" = "$(printf 'put\tconfig/rate\t%s\n' 300K 500K)" ] ||
    fail "watch: not the two changes"
[ "$(cairn kv range config/)" = "$(printf 'config/rate\t500K')" ] || fail "range: not the one key"
[ "$(cairn kv lock nightly --ttl 5 -- sh -c 'echo "$CAIRN_LOCK_TOKEN"')" -gt 0 ] || fail "lock: no token"
expect 7 cairn kv elect chief "$HOSTNAME" --timeout 30 -- sh -c 'cairn kv leader chief; exit 7'
expect_text "$out" "^$HOSTNAME$" "leader"
expect 1 cairn kv leader chief
expect 0 cairn kv barrier all 1
expect 0 cairn kv del config/rate
expect 1 cairn kv get config/rate
expect 2 cairn kv put config/rate
expect 0 cairn kv put coord/stop now
pid=$service show=service
finish
expect_code 0 "the service"
report
