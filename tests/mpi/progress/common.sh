# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the other scripts
# Runs the programs of the generator (progress.h) under Cairn, and compares their digests with those
# under plain Open MPI.
#
# A back is one of these words:
#   lanes, fabric, companions   `cairn mpirun`, with that way for the messages (see by_way)
#   library, library_over_mpi   libcairnmpi, with and without its shared memory
#
# FIRST=N moves all seeds by N, which must be a multiple of 100.
in_memory=${in_memory-yes} readme_form=yes as_caller=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../transparent/common.sh"

export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
first_seed=${FIRST:-0}
expected=$room/expected
watchdog=(--watchdog $((10 * slowness)))
hosts=() # the options that place the ranks

# with_back BACK COMMAND...: the command has the environment of that back.
with_back() {
    case $1 in
    library) "${@:2}" ;;
    library_over_mpi) CAIRN_SHARED_MEMORY=0 "${@:2}" ;;
    *) by_way "$@" ;;
    esac
}

# compose_for BACK RANKS OPTION...: sets the array $job to the command, up to the program's name.
compose_for() {
    case $1 in
    library*) job=("$cairn" run -n "$2" "${hosts[@]}" "${@:3}" -- "$tools/layer_progress") ;;
    *) job=("$cairn" "${@:3}" "${typed_launcher[@]}" "${hosts[@]}" -n "$2" "$tools/plain_progress") ;;
    esac
}

# run_sweep [OPTION...] FIRST-SEED LAST-SEED COMMAND...: as `run`. It shows what has gone wrong, also
# if the sweep itself did not end.
run_sweep() {
    fresh
    run "${as_user[@]}" "$top/tests/mpi/progress/sweep" -j 2 "$@"
    [ "$code" -ne 0 ] || return 0
    grep -hsv '^[0-9]* ok ' "$out" "$work"/sweep-*/launch-*/out | awk '!seen[$0]++' | head -n 20
    cat "$work"/sweep-*/launch-*/err 2>/dev/null | head -n 40
    return 1
}

# ask_open_mpi COUNT: the oracle's lines for so many seeds.
#
# Open MPI has one pool of fragments for all its peers in shared memory. With the default size, the
# sends that are queued for a late rank use it up, and messages to the other ranks wait too.
ask_open_mpi() {
    OMPI_MCA_btl_vader_free_list_max=8192 OMPI_MCA_btl_vader_segment_size=$((64 << 20)) \
        OMPI_MCA_btl_sm_free_list_max=8192 OMPI_MCA_btl_sm_segment_size=$((64 << 20)) \
        run_sweep "$first_seed" $((first_seed + $1 - 1)) \
        mpirun --oversubscribe "${raw[@]}" -n RANKS "$tools/plain_progress" "${watchdog[@]}" ||
        give_up "plain Open MPI does not pass"
    cp "$out" "$expected"
}

# agrees BACK FIRST COUNT [PROGRAM-OPTION...]: so many programs give the oracle's lines. With
# $interval, snapshots are taken meanwhile.
agrees() {
    local from=$((first_seed + $2)) job
    what="$1${hosts[*]:+ between hosts}${interval:+ with snapshots}${4:+ ${*:4}}"
    compose_for "$1" RANKS --dir run --interval "${interval:-off}" --restarts 0
    with_back "$1" run_sweep -e "$expected" "$from" $((from + $3 - 1)) "${job[@]}" "${watchdog[@]}" "${@:4}" ||
        fail "$what: not all programs agree with Open MPI"
    echo "- $what: $(tail -n 1 "$out")"
}

# kill_any BACK RANKS
kill_any() {
    local rank=$((RANDOM % $2))
    case $1 in
    library*) must_kill "$(pid_of "$rank")" ;;
    *) kill_program "$rank" ;;
    esac
}

# outlives BACK FIRST KILLS SPARES [PROGRAM-OPTION...]: a hundred programs are repeated until the
# last kill. Each comes after a new snapshot, which `cairn mpirun` takes anywhere in a scenario, and
# libcairnmpi between two. Every line, however often it is printed, must be the oracle's.
#
# libcairnmpi must have no spares. Its ranks learn of a failure only in a call, so a partner that
# waits outside MPI would never join a recovery in place.
outlives() {
    local from=$((first_seed + $2)) options=(--dir "$dir" --interval 0.1 --restarts "$3") job count
    local ranks=$((3 + (from / 100 + 1) % 4))
    what="$1${hosts[*]:+ between hosts}, seeds from $from, $3 kills, $4 spares${5:+ ${*:5}}"
    echo "- $what"
    [ "$4" -eq 0 ] || options+=(--spares "$4")
    fresh && : >"$room/repeat"
    compose_for "$1" "$ranks" "${long_grace[@]}" "${options[@]}"
    with_back "$1" begin "${as_user[@]}" "${job[@]}" "${watchdog[@]}" --while "$room/repeat" "${@:5}" \
        "$from" $((from + 99))
    notes=$dir/log/mpirun.log
    [[ $1 != library* ]] || notes=$err
    for ((count = 1; count <= $3; count++)); do
        await_text "$out" ' ok ' $(($(wc -l <"$out") + 1))
        await_snapshot
        kill_any "$1" "$ranks"
        await_recoveries "$count"
    done
    rm "$room/repeat"
    finish
    expect_code 0 "$what"
    expect_text "$notes" 'from snapshot' "$what"
    awk -v from="$from" '$1 >= from && $1 < from + 100' "$expected" | sort >"$room/wanted"
    sort -u "$out" | diff "$room/wanted" - >"$room/difference" ||
        show=$room/difference fail "$what: the lines are not those of Open MPI"
}
