#!/usr/bin/env bash
# timeout: 200
# wide
# covers: src/mpi/front/coll src/mpi/front/comm src/mpi/back src/transparent/remote
# Collective calls on several hosts give Open MPI's results, and the same bits on every placement and
# over each back, also after a recovery in place on another host. tests/unit/test_collectives.c
# counts the messages.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

use_named_hosts
export CALLS_ROOM=$work CALLS_ON_HOSTS=1 OMPI_MCA_mpi_yield_when_idle=1
printf '%s\n' 'one slots=4' 'two slots=2' 'three slots=5' >"$room/hosts"
hosts=(mpirun --hostfile "$room/hosts" --bind-to none "${raw[@]}" --wdir "$room" -x CALLS_ROOM -x CALLS_ON_HOSTS)
job=("$tools/layer_placement" 2)

run "${hosts[@]}" -n 8 --map-by node "$tools/plain_calls"
expect_code 0 "Open MPI alone"
cp "$out" "$room/of-open-mpi"
run mpirun --oversubscribe "${raw[@]}" -n 10 "${job[@]}"
expect_text "$out" '^digest [0-9a-f]{16}$' "one host"
cp "$out" "$room/expected"

expect_digest() {
    expect_code 0 "$1"
    cmp -s "$out" "$room/expected" || fail "$1: other bits"
}

mpirun_options=(--hostfile "$room/hosts" --bind-to none --map-by node -x CALLS_ROOM -x CALLS_ON_HOSTS)
for back in "${backs[@]}"; do
    echo "- $back: the same as Open MPI"
    run_on_back 8 -- "$tools/layer_calls"
    expect_code 0 "$back"
    diff "$room/of-open-mpi" "$out" >"$room/difference" || show=$room/difference fail "$back: the results differ"

    echo "- $back: collective MPI-IO"
    run_on_back 7 -- "$tools/plain_two_phase" views
    expect_code 0 "$back: collective MPI-IO"

    echo "- $back: the same bits on every placement"
    run_on_back 10 -- "${job[@]}"
    expect_digest "$back: ranks dealt to the hosts in turn"
done
rm -rf "$dir"

echo "- rank 4, the leader of its host, is replaced on another one"
host_of() {
    heartbeats "$dir" "$1" | sed -n 's/.* host \([^ ]*\) .*/\1/p'
}
begin "$cairn" run --quiet --dir "$dir" --hostfile "$room/hosts" -n 10 --spares 1 --interval 0.2 \
    --hang-timeout "$patience" -- "${job[@]}" "$room/gate"
until_true 60 has_committed "$dir" || give_up "no snapshot"
until_true 30 rank_shows "$dir" 4 'phase running' || give_up "rank 4 does not run"
[ "$(host_of 4)" = two ] || fail "rank 4 is on host $(host_of 4)"
must_kill "$(rank_pid "$dir" 4)"
until_true 60 grep -q 'recovered in place\|; restart ' "$err" || fail "no recovery"
touch "$room/gate"
finish
expect_digest "a recovery in place"
expect_text "$err" 'rank 4 recovered in place' "a recovery in place"
expect_no_text "$err" '; restart ' "a recovery in place"
report
