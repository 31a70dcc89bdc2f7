#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/rank/recovery src/protocols/recovery
# Copies in memory on two hosts: every process has its partner on the other one, so that all processes of a host can be killed at once, their
# files gone, and each gets its part from memory; with groups, too, which have no two processes of a host. The hosts are this machine under two names (hosts.sh); only root can make them.
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/copies.bash"

use_named_hosts
printf 'stone slots=3\ncairn slots=3\n' >"$room/hosts"
dir=$room/dir
job=("$jobs/heat" --size 240 --steps 300 --work 1000)
start=("$cairn" run --quiet --dir "$dir" --hostfile "$room/hosts" -n 4 --mpirun-args '--map-by node' --spares 2 --hang-timeout "$patience")

run "$cairn" run --quiet --dir "$dir" -n 4 --interval off -- "${job[@]}"
expect_code 0 "undisturbed"
cp "$out" "$room/expected"
rm -rf "$dir"

host_of() {
    heartbeats "$dir" "$1" | sed -n 's/.* host \([^ ]*\) .*/\1/p'
}

for one in 'off partner' 'shared=off,memory=0.3 partner' 'off xor' 'shared=off,memory=0.3 xor'; do
    read -r interval kind <<<"$one"
    echo "- all processes of a host at once, --interval $interval --copies $kind"
    begin_lasting 1000 "${start[@]}" --copies "$kind" --interval "$interval" -- "${job[@]}"
    until_true 30 running 4 || give_up "never ran"
    if [ "$interval" = off ]; then
        until_true 30 wished 4 || fail "no copies of a snapshot"
        rm -f "$dir"/snapshots/*/process-*.h5
    else
        until_true 30 held 4 || fail "no snapshot in memory"
    fi
    [ "$(host_of 0) $(host_of 1) $(host_of 2) $(host_of 3)" = 'stone cairn stone cairn' ] || fail "processes are not where they should be"
    must_kill "$(pid_of 1)" "$(pid_of 3)"
    let_go
    finish
    expect_code 0 "a host's processes"
    cmp -s "$out" "$room/expected" || fail "another answer"
    expect_text "$err" 'recovered in place on (a spare|spares) from' "what is said"
    [ "$(grep -o 'from the memory of \(rank [02]\|its group\)' "$err" | wc -l)" -eq 2 ] || fail "not both from the memory of the other host"
    ! grep -E 'restart|from its file|older snapshot' "$err" || fail "more than that"
    rm -rf "$dir"
done

echo "- a death in MPI_Init on the other host, of which only mpirun hears"
EARLY=1 run "${start[@]}" --interval 0.02 -- "$tools/layer_recover" 20 500
expect_code 0 "a death in MPI_Init"
expect_text "$out" '^4 processes: the right answer$' "a death in MPI_Init"
expect_text "$err" 'rank 1 ended before it had joined; restart 1 ' "a death in MPI_Init"
report
