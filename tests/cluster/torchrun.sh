#!/usr/bin/env bash
# timeout: 600
# covers: src/transparent/image/descriptors/sockets src/transparent/image/addresses.c
# covers: src/transparent/image/agent/addresses.c tests/cluster/torch
# `cairn torchrun` with its defaults, as an ordinary user: while it trains, its processes are killed,
# and it is stopped and moved between hosts. Its results are those of torchrun alone.
#
#   torchrun.sh [static] [standalone]    torchrun's two ways to start on one host; default: both
#
# KILLS=N kills N times on each host, and SEED=N repeats the random choices.
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
# shellcheck source=../mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
# shellcheck source=transparent/nodes.sh
. "$(dirname "$0")/transparent/nodes.sh"
conda_mpi torch
nodes=(stone moss)
user=("${as_user[@]}" "PATH=$mpi_prefix/bin:$PATH")
make_hosts
cp "$top/tests/cluster/torch/train.py" "$room/"
limit=150 kills=${KILLS:-1} seed=${SEED:-$RANDOM}
RANDOM=$seed
echo "SEED=$seed"

# begin_on HOST COMMAND...
begin_on() {
    out=$room/out err=$room/err show=$room/err
    nsenter --net --uts --mount --pid --target "${host_of[$1]}" -- "${user[@]}" "${@:2}" >"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# The run's files have the ids inside the host.
keeper_of() {
    local id
    for id in $(below "$pid"); do
        ! grep -qsx cairn-keeper "/proc/$id/comm" || { echo "$id" && return; }
    done
    return 1
}

epochs() {
    grep -cs '' "$work/losses" || [ -e "$work/losses" ] || echo 0
}

has_epochs_above() {
    [ "$(epochs)" -gt "$1" ]
}

# After a resume, the count is that of the snapshot.
train() {
    await "an epoch" has_epochs_above "$(epochs)"
    nap "0.$((RANDOM % 10))"
}

await_resume() {
    await_text "$dir/log/events.jsonl" '"event":"computing".*"snapshot"' $((resumes += 1))
}

# The victim is torchrun or one of its workers. torchrun must not see a worker's death.
kill_one() {
    local victims
    train && snapshot_on_hosts
    nap "0.$((RANDOM % 10))"
    mapfile -t victims < <(processes_of 0)
    [ "${#victims[@]}" -eq 3 ] || give_up "$what: there are ${#victims[@]} processes of Python"
    must_kill "${victims[RANDOM % 3]}"
    await_resume
}

kill_some() {
    local count
    for ((count = 0; count < kills; count++)); do
        kill_one
    done
}

expect_calm() {
    expect_no_text "$err" 'cannot be saved|Traceback|exitcode' "$what"
    expect_no_text "$dir/log/mpirun.log" 'cannot be saved' "$what"
}

# Gloo prints lines of its own, in any order.
results() {
    cat "$work/losses" && grep -o 'weights [0-9a-f]*' "$out"
}

# disturb OPTION...: those of torchrun. The training lasts until the test has done everything.
disturb() {
    local torchrun=(torchrun "$@" --nproc-per-node=2 "$room/train.py") count resumes=0
    local command=("${torchrun[@]}" 1000000 "$room/gate")
    echo "- $what"
    fresh && rm -f "$room/gate"
    begin_on stone "$cairn" --dir "$dir" "${command[@]}"
    kill_some
    train && kill -TERM "$(pgrep -P "$pid")" && finish
    expect_code 85 "$what, stopped"
    expect_calm

    begin_on moss "$cairn" --dir "$dir" "${command[@]}"
    await_resume
    kill_some
    expect_calm
    fail_all

    begin_on stone "$cairn" --dir "$dir" "${command[@]}"
    await_resume
    train && : >"$room/gate" && finish
    expect_code 0 "$what"
    expect_calm
    results >"$room/results" || fail "$what: there are no results"

    count=$(epochs) && fresh && rm "$room/gate"
    begin_on stone "${torchrun[@]}" "$count" "$room/gate" && finish
    expect_code 0 "$what, alone"
    echo "  $count epochs"
    results | diff - "$room/results" || fail "$what: the results differ"
}

[ $# -gt 0 ] || set -- static standalone
for what; do
    case $what in
    static) disturb ;;
    standalone) disturb --standalone ;;
    *) give_up "there is no way '$what'" ;;
    esac
done
report
