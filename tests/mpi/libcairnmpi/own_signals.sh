#!/usr/bin/env bash
# A program keeps the signals that it handles, and gets none that was not sent to it. Snapshots and
# stops work all the same. A program that leaves early after a request to stop is stopped, not done.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir
program=$tools/layer_signals
export CAIRN_TERM=$patience # as in a Slurm allocation: SIGTERM to a rank is a request to stop

# start WHEN END [OPTION...]
start() {
    rm -rf "$dir" "$room"/{hold,go}
    begin "$cairn" run --named-state --dir "$dir" -n 2 --interval off "${@:3}" -- "$program" "$1" "$2" "$room"
    until_true 30 has_lines "$err" '^(computing|waiting)$' 2 || give_up "$what: it does not run"
}

snapshot() {
    kill -USR1 "$pid"
    until_true 20 has_committed "$dir" || give_up "$what: SIGUSR1 to cairn run takes no snapshot"
}

hold() {
    touch "$room/hold"
    until_true 20 has_lines "$err" '^waiting$' 2 || give_up "$what: it does not leave its loop"
}

# As Slurm does it.
terminate_all() {
    local ranks
    mapfile -t ranks < <(ranks_of "$pid")
    kill -TERM "$pid" "${ranks[@]}"
}

for when in before after; do
    what="handlers that are installed $when MPI_Init"
    echo "- $what"
    start $when finalize
    snapshot
    first=$(committed "$dir")
    expect_no_text "$err" '^got' "$what"
    kill -USR1 "$(mpirun_of "$pid")"
    until_true 20 has_lines "$err" '^got USR1$' 2 || fail "$what: SIGUSR1 to mpirun does not reach them"
    "$cairn" stop --timeout 0 "$dir" >/dev/null 2>&1
    finish
    expect_code 85 "$what"
    [[ $(committed "$dir") > $first ]] || fail "$what: no last snapshot"
    expect_no_text "$err" '^got USR2' "$what"
done

what="a spare keeps its handlers"
echo "- $what"
start before finalize --spares 1
kill -USR1 "$(mpirun_of "$pid")"
until_true 20 has_lines "$err" '^got USR1$' 3 || fail "$what"
touch "$room"/{hold,go}
finish
expect_code 0 "$what"

what="no handlers: SIGUSR1 to mpirun takes a snapshot; a job that ends by itself after a request to stop is done"
echo "- $what"
start never finalize
kill -USR1 "$(mpirun_of "$pid")"
until_true 20 has_committed "$dir" || fail "$what: no snapshot"
hold
kill -TERM "$pid"
until_true 20 grep -q 'run: stopping' "$err" || fail "$what: no stop"
touch "$room/go"
finish
expect_code 0 "$what"

for end in finalize exit complete; do
    what="SIGTERM to all makes it leave: $end"
    echo "- $what"
    start after $end
    snapshot
    hold
    terminate_all
    finish
    expect_code "$([ $end = complete ] && echo 0 || echo 85)" "$what"
    [ $end = finalize ] || continue
    expect_text "$err" 'had not reported all its work done' "$what"
    touch "$room/go"
    run "$cairn" run --named-state --dir "$dir" -n 2 -- "$program" after $end "$room"
    expect_code 0 "$what: resumed"
    expect_text "$err" 'restarted from snapshot' "$what: resumed"
done

what="it answers CAIRN_E_STOPPED with exit status 0"
echo "- $what"
touch "$room/alone"
start never finalize
kill -USR2 "$(mpirun_of "$pid")"
finish
expect_code 85 "$what"
expect_text "$dir/run.json" '"finished": false' "$what"

what="an unmodified program gets SIGUSR1 as under mpirun, and time to answer SIGTERM"
echo "- $what"
program=$room/plain
mpicc -DPLAIN -o "$program" "$top/tests/mpi/libcairnmpi/layer_signals.c" || give_up "it cannot be compiled"
start before finalize
kill -USR1 "$pid"
until_true 20 has_lines "$err" '^got USR1$' 2 || fail "$what: no SIGUSR1"
terminate_all
finish
expect_code 85 "$what"
expect_no_text "$err" '^got USR2' "$what"

# mpirun has read the request of an early rank before it is suspended.
for end in finalize early; do
    what="an unmodified program gets through MPI_Finalize during a stop: $end"
    echo "- $what"
    start before $end
    "$cairn" stop --timeout 0 "$dir" >/dev/null
    finish
    expect_code 85 "$what"
    expect_count "$err" '^finalized$' 2
done
report
