#!/usr/bin/env bash
# alone
# covers: src/command/supervisor/translation/survey.c src/command/supervisor/launcher/openmpi
# Starts `cairn mpirun` with many ranks and default settings, on one host and on two. The first of
# every ten starts has a kill, a stop and a resume, and is compared with a plain run. The others
# only call MPI_Init and MPI_Finalize. These variables change the test:
#   STARTS   the number of starts; 4
#   RANKS    the numbers of ranks, which take turns; "32 64 128"
#   HOSTS    the numbers of hosts, which take turns; "1 2". With "1" it needs no root.
#   EVERY    one of so many starts is disturbed; 10. With 0 none is.
#   COMMAND  the path of another bin/cairn, such as that of an unpacked archive
plain_environment=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../mpi/script/common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
read -ra rank_counts <<<"${RANKS:-32 64 128}"
read -ra host_counts <<<"${HOSTS:-1 2}"
cairn=$(realpath -e "${COMMAND:-$cairn}") || give_up "there is no such command"
most_hosts=$(printf '%s\n' "${host_counts[@]}" | sort -n | tail -n 1)
program=$room/plain_steps gates=$room/gates
cp "$tools/plain_steps" "$program"
ulimit -Sn 1024 # as most users have it
mkdir "$gates" "$room/bin"

if ((most_hosts > 1)); then
    # shellcheck source=tests/cluster/hosts.sh
    . "$top/tests/cluster/hosts.sh"
    require_cluster
    clean_up_more() {
        end_hosts
        left_over | xargs -r kill -KILL 2>/dev/null
    }
    mapfile -t nodes < <(seq -f 'node%g' "$most_hosts")
    build=${cairn%/bin/*} hosts_with_ssh "${nodes[@]}" # the hosts see $build even below /tmp
    unset OMPI_MCA_plm_rsh_agent PRTE_MCA_plm_ssh_agent
    ln -s "$room/agent" "$room/bin/ssh"
    PATH=$room/bin:$PATH
fi

# Prints the checksums of the output and of the program's files.
results() {
    (cd "$work" && cksum <"$out" && cksum log.* sum.*)
}

empty_work() {
    rm -rf "$work" && mkdir "$work"
}

run_plain() {
    empty_work
    touch "$gates"/{1,2,3}
    run env -C "$work" mpirun --oversubscribe -n "$ranks" "$program" "$gates" 3
    expect_code 0 "the plain run of $ranks ranks"
    results >"$room/plain-$ranks"
}

kill_one_program() {
    must_kill "$(left_over | xargs ps -o pid=,comm= -p | awk '$2 == "plain_steps" { print $1 }' | shuf -n 1)"
}

start_briefly() {
    empty_work
    run "${line[@]}" 0
    expect_code 0 "$what"
    ! grep -s '"event":"failure"' "$work"/*/log/events.jsonl || fail "$what: it needed a relaunch"
    local logs=("$work"/log.*)
    ((${#logs[@]} == ranks)) || fail "$what: ${#logs[@]} ranks have run"
}

start_and_disturb() {
    [ -e "$room/plain-$ranks" ] || run_plain
    empty_work
    rm -f "$gates"/*
    begin "${line[@]}" 3
    await_text "$out" '^phase 1'
    dir=$(dirname "$work"/*/run.json)
    timeout "$patience" "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || give_up "$what: no snapshot"
    touch "$gates/1"
    await_text "$out" '^phase 2'
    kill_one_program
    await_step 0 2
    timeout "$patience" "${as_user[@]}" "$cairn" stop "$dir" >/dev/null
    finish
    expect_code 85 "$what: the stop"
    touch "$gates"/{2,3}
    "${as_user[@]}" "$cairn" resume "$dir" >>"$out" 2>>"$err" </dev/null &
    pid=$! started=("$!")
    finish
    started=()
    expect_code 0 "$what: the resume"
    results | diff "$room/plain-$ranks" - || fail "$what: the results are not those of the plain run"
}

every=${EVERY:-10}
for ((start = 0; start < ${STARTS:-4} && failures == 0; start++)); do
    turn=$((every > 0 ? start / every + start % every : start)) # disturbed starts take turns too
    hosts=${host_counts[turn % ${#host_counts[@]}]}
    ranks=${rank_counts[turn / ${#host_counts[@]} % ${#rank_counts[@]}]}
    what="start $((start + 1)), ranks $ranks, hosts $hosts" began=$SECONDS
    as_user=(env -C "$work" "TEST_OWNER=$room") placement=()
    if ((hosts > 1)); then
        as_user=(nsenter --net --uts --mount --pid --target "${host_of[head]}" -- "${as_user[@]}")
        placement=(--host "$(seq -s , -f 'node%g' "$hosts")" --map-by node)
    fi
    line=("${as_user[@]}" "$cairn" mpirun --oversubscribe "${placement[@]}" -n "$ranks" "$program" "$gates")
    if ((every > 0 && start % every == 0)); then
        what+=", disturbed"
        start_and_disturb
    else
        start_briefly
    fi
    expect_no_text "$err" 'has not exited' "$what: the survey"
    echo "- $what: $((SECONDS - began)) s"
done
expect_none_left "all starts"
report
