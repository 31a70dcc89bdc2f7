# shellcheck shell=bash disable=SC2034,SC2154
# Kills a transparent run at random moments, and compares its standard output and all its files with
# those of an undisturbed run. Read after tests/mpi/transparent/common.sh.
#
# A test calls `program` and then the checks below. SEED=N repeats the random choices, though not
# the timing. KEEP=DIRECTORY keeps the files of a run that differs.

seed=${SEED:-$((RANDOM * 32768 + RANDOM))}
RANDOM=$seed
echo "SEED=$seed"

export OMPI_MCA_btl_vader_backing_directory=$TMPDIR OMPI_MCA_btl_sm_backing_directory=$TMPDIR
export OMP_NUM_THREADS=2 OPENBLAS_NUM_THREADS=2 OMP_WAIT_POLICY=passive OPENBLAS_THREAD_TIMEOUT=4
mkdir -m 777 "$room/trip"
cp "$tools/preload_trip.so" "$room/"
trip=$room/trip/order
hold=$room/trip/hold # see held.h

# The ways to kill, in the order of their use, and the spares of the launch in which each happens.
# The first five are all different.
ways=(in_place:4 in_snapshot:4 in_undo:4 whole_job:4 relaunched:0 in_undo:0 in_snapshot:0 whole_job:0)
# For a program that writes no file.
without_undo() {
    ways=("${ways[@]/#in_undo/in_snapshot}")
}
# The first interruption of each program is `cairn stop` and a resume, which counts as a kill.
with_stop() {
    ways=(stopped:4 "${ways[@]}")
}
declare -A kills_by_way=()
run_options=() # further options of Cairn

# program NAME RANKS COMMAND...: the subject of the checks that follow. It runs in a copy of
# $room/inputs/NAME. A function mask_NAME, if there is one, removes the times from its results.
program() {
    name=$1 ranks=$2 command=("${@:3}")
    mkdir -p "$room/inputs/$name"
    echo "- $name"
}

fresh_directories() {
    fresh
    cp -r "$room/inputs/$name/." "$work" && give "$work" || give_up "$name: no working directory"
    out=$room/stdout err=$room/stderr show=$room/stderr
    : >"$out" && : >"$err"
}

# start [VARIABLE=VALUE...] COMMAND...: as the ordinary user, in the background. Output is appended.
start() {
    "${as_user[@]}" "$@" >>"$out" 2>>"$err" <"$input" &
    pid=$!
    started+=("$pid")
}

# start_transparent OPTION...
start_transparent() {
    compose -n "$ranks" --interval "${interval:-0.1}" --restarts 1000 "${run_options[@]}" "$@" -- "${command[@]}"
    start LD_PRELOAD="$room/preload_trip.so" CAIRN_OWN_PRELOAD=preload_trip TRIP="$trip" HOLD="$hold" "${cairn_line[@]}"
}

# collect KIND: awaits the end, and moves the masked results to $room/KIND.
collect() {
    finish
    expect_code 0 "$name, $1"
    rm -rf "${room:?}/$1" && mv "$work" "$room/$1" && cp "$out" "$room/$1/stdout" || give_up "$name: no results"
    ! declare -F "mask_$name" >/dev/null || (cd "$room/$1" && "mask_$name") || fail "$name, $1: results are missing"
}

# same_results KIND KIND
same_results() {
    diff -r "$room/$1" "$room/$2" >"$room/difference" && return
    cut -c 1-160 "$room/difference" | head -n 24 >"$room/excerpt"
    show=$room/excerpt fail "$name: the results of '$2' are not those of '$1'"
    [ -z "${KEEP-}" ] || { mkdir -p "$KEEP/$name" && cp -r "$room"/{"$1","$2",stderr,state} "$KEEP/$name/"; }
}

# Each of these two makes the results that `survives` expects.
under_mpirun() {
    fresh_directories
    # Its waiting ranks yield to any busy process of their session, which can slow them 16 times.
    start setsid --wait mpirun --oversubscribe "${raw[@]}" -n "$ranks" "${command[@]}"
    collect mpirun
    expected=mpirun
}

undisturbed() {
    fresh_directories
    interval=0.5 start_transparent
    collect undisturbed
    err=$notes expect_deaths 0 "$name, undisturbed"
    expected=undisturbed
}

# ---------------------------------------------------------------- watching a run

# poll CONDITION...: false if the run ends first. It looks often, so that the program gets little
# further meanwhile.
poll() {
    local deadline=$((SECONDS + limit * slowness)) since
    until "$@"; do
        still_lives "$pid" || { "$@"; return; }
        [ "$SECONDS" -lt "$deadline" ] || give_up "$name, $way: the run hangs before: $*"
        nap 0.01
    done
}

# Sets $newest to the number of the newest committed snapshot, and tells whether it is above $1.
has_snapshot_after() {
    local record
    newest=0
    for record in "$dir"/snapshots/*/snapshot.h5; do
        record=${record%/*}
        [ ! -f "$record/snapshot.h5" ] || newest=$((10#${record##*/}))
    done
    [ "$newest" -gt "$1" ]
}

# Whether the run has resumed since `note_messages`. Sets $resumed_how and $resumed_from.
has_resumed() {
    local line lines pattern='(recovered in place|restarted).* from snapshot ([0-9]+)'
    mapfile -t -s "$known_lines" lines <"$notes"
    resumed_how=
    for line in "${lines[@]}"; do
        [[ ! $line =~ $pattern ]] || resumed_how=${BASH_REMATCH[1]} resumed_from=${BASH_REMATCH[2]}
    done
    [ -n "$resumed_how" ]
}

note_messages() {
    known_lines=$(wc -l <"$notes")
}

# ---------------------------------------------------------------- killing

# Kills the program or the companion of a random rank. False: that program has ended.
kill_rank() {
    local rank=$((RANDOM % ranks)) victims since
    victims=("$(program_of "$rank")" "$(companion_of "$rank")")
    # A stopped program cannot end, so the kill must have an effect.
    kill -STOP "${victims[0]}" 2>/dev/null && still_lives "${victims[0]}" && kill -KILL "${victims[RANDOM % 2]}"
}

# expect_resume HOW: from a snapshot that is not older than the last one before the kill.
expect_resume() {
    poll has_resumed || give_up "$name, $way: the run has ended without resuming from a snapshot"
    [[ $resumed_how =~ $1 ]] || fail "$name, $way: '$resumed_how' instead of '$1'"
    [ "$resumed_from" -ge "$newest" ] || fail "$name, $way: resumed from snapshot $resumed_from instead of $newest"
}

# Each way returns false if it came too late.
kill_in_place() {
    kill_rank && expect_resume 'in place'
}

kill_relaunched() {
    kill_rank && expect_resume restarted
}

kill_whole_job() {
    local program since
    program=$(program_of 0) && kill -STOP "$program" 2>/dev/null && still_lives "$program" || return 1
    kill_job
    find "$TMPDIR" -mindepth 1 -delete # as on another host
    note_messages
    start_for $((done + 1))
    expect_resume restarted
}

kill_stopped() {
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null 2>&1
    ! grep -q '"finished": true' "$dir/run.json" || return 1
    finish
    expect_code 85 "$name, $way"
    has_snapshot_after 0
    note_messages
    start_for $((done + 1))
    expect_resume restarted
}

# arm PHASE COUNT: see tests/mpi/preload/trip.c.
arm() {
    rm -f "$trip.fired"
    echo "$*" >"$trip.new" && mv "$trip.new" "$trip"
}

has_fired() {
    [ -e "$trip.fired" ]
}

kill_in_snapshot() {
    local phases=(capture write write)
    arm "${phases[RANDOM % 3]}" $((1 + RANDOM % 5))
    poll has_fired && poll has_resumed && expect_resume .
}

has_fired_or_recovered() {
    has_fired || { has_resumed && has_snapshot_after "$((resumed_from > last ? resumed_from : last))"; }
}

# Awaits a change of a file, so that there is something to undo. A snapshot may still come first.
has_changed_files() {
    [ -n "$(find "$work" -newer "$trip" -print -quit 2>/dev/null)" ]
}

kill_in_undo() {
    local last=$newest
    arm undo $((misses > 0 ? 1 : 1 + RANDOM % 3))
    poll has_changed_files && kill_rank && poll has_fired_or_recovered && has_fired || return 1
    has_snapshot_after 0
    poll has_snapshot_after "$newest"
    newest=$last
    expect_resume .
}

# start_for KILL: a launch with the spares that the kill of this number needs.
start_for() {
    local spares=${ways[$1 % ${#ways[@]}]#*:}
    # Each spare costs a process. The first two ways need one spare each.
    [ "$kills_wanted" -gt 2 ] || spares=$((spares < kills_wanted ? spares : kills_wanted))
    start_transparent --spares "$spares" # also with 0, since the run remembers the last number
}

# Kills one run until it ends, or $done reaches the number of kills.
kill_one_run() {
    local newest=0 resumed_from=0 kills_wanted=$1
    fresh_directories
    touch "$hold"
    start_for "$done"
    while [ "$done" -lt "$1" ] && [ "$misses" -lt 12 ]; do
        way=${ways[done % ${#ways[@]}]%:*}
        poll has_snapshot_after "$((resumed_from > newest ? resumed_from : newest))" || break
        nap "0.$(printf %03d $((RANDOM % 100)))"
        note_messages
        if "kill_$way"; then
            done=$((done + 1)) misses=0
            kills_by_way[$way]=$((${kills_by_way[$way]:-0} + 1))
        else
            misses=$((misses + 1))
        fi
        rm -f "$trip"
    done
    rm "$hold"
    collect killed
}

# survives KILLS: as many runs as it takes to kill the program so often.
survives() {
    local done=0 misses=0 runs=0 before way began=$SECONDS failed=$failures
    while [ "$done" -lt "$1" ] && [ "$failures" -eq "$failed" ]; do
        before=$done runs=$((runs + 1))
        kill_one_run "$1"
        same_results "$expected" killed
        [ "$done" -gt "$before" ] || misses=$((misses + 4))
        [ "$misses" -lt 12 ] || fail "$name, $way: no kill succeeds before the program ends"
    done
    echo "  $done kills in $runs runs, $((SECONDS - began)) s"
}

report_kills() {
    local way
    for way in "${!kills_by_way[@]}"; do
        echo "$way: ${kills_by_way[$way]} kills"
    done
    report
}
