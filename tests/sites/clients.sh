#!/usr/bin/env bash
# Rollbacks on a file system whose clients each have a cache: a killed rank, a spare, swapped hosts
# and a crashed host. The results must be those of an undisturbed run.
#
#   clients.sh [glusterfs|moosefs|sshfs|beegfs [MODE:FAULT,FAULT...]...]     SEED=n chooses the workload
#
# Kills and spares must be the last faults: such a launch would recover from a later one too.
#
# timeout: 900
# long: glusterfs
# long: moosefs
# long: sshfs
# long: beegfs
# covers: src/transparent/journal src/transparent/view src/foundation/os/host tests/sites/churn.c
# shellcheck source=clients_common.sh
. "$(dirname "$0")/clients_common.sh"

seed=${SEED:-1}
gates=$room/gates
runs=0
if [ $# -eq 0 ]; then
    set -- glusterfs transparent:swap undo:kill
elif [ $# -eq 1 ]; then
    set -- "$1" transparent:swap,swap,crash,kill transparent:spare,spare \
        undo:swap,swap,crash,kill named:swap,crash,kill named:spare
fi
start_hosts "$1"
shift

# churn waits at its gates. heat is slowed down until the last fault.
choose_job() {
    local steps=$((8 * ${#faults[@]} + 4))
    case $mode in
    transparent) options=(--transparent) name=site_churn ;;
    undo) options=(--undo-files) name=site_churn_named ;;
    named) options=() name=heat ;;
    esac
    job=("$tools/$name" "$steps" 0 "$seed" "$gates")
    reference=("$tools/site_churn" "$steps" 0 "$seed")
    if [ "$mode" = named ]; then
        reference=("$jobs/heat" --size 32 --steps 1000)
        job=(env LD_PRELOAD="$tools/preload_linger.so" LINGER=100 LINGER_TIMES=2000
            LINGER_UNTIL="$room/let-go" "${reference[@]}" --work 100)
    fi
}

# Rank 0 and `cairn run` are on $first. A launch ends at the first fault that needs a new command.
launch() {
    local fault restarts=0 spares=0 recovery=()
    for fault in "${faults[@]:$1}"; do
        case $fault in
        kill) restarts=$((restarts + 1)) ;;
        spare) spares=$((spares + 1)) ;;
        *) break ;;
        esac
    done
    printf '%s slots=1\n%s slots=%s\n' "$first" "$second" $((spares > 0 ? spares + 2 : 1)) \
        >"$room/hostfile"
    [ $spares -eq 0 ] || recovery=(--spares "$spares")
    go_via "$first"
    begin "${via[@]}" "$cairn" run -n 2 --dir D --interval off --hostfile "$room/hostfile" \
        --restarts $restarts "${recovery[@]}" "${options[@]}" -- "${job[@]}"
}

is_computing() {
    on "$first" "$top/tests/heartbeats" D | grep -v 'step 0 ' | grep -Eq 'step [0-9]' || is_dead "$pid"
}

# Takes a snapshot, and lets the job change its files for five more steps.
advance() {
    local gate=$((8 * $1 + 3))
    if [ "$mode" = named ]; then
        [ "$1" -eq 0 ] || await_text "$err" 'restarted from|recovered in place' # the last launch's heartbeats are gone
        until_true 60 is_computing
    else
        await_text "$err" "^gate $gate\$"
    fi
    on "$first" timeout "$patience" "$cairn" snapshot D >/dev/null || give_up "$case: no snapshot"
    rm "$gates/$gate"
    [ "$mode" = named ] || await_text "$err" "^gate $((gate + 5))\$"
}

has_recovered() {
    [ "$(got_over)" -gt "$1" ] || is_dead "$pid"
}

kill_rank() {
    local host=$second rank=1
    [ "$fault" != spare ] || [ "$(got_over)" -gt 0 ] || host=$first rank=0
    # The id is that of the host's namespace. Of a transparent rank it is the companion's.
    on "$host" sh -c "kill -KILL $(on "$first" "$top/tests/heartbeats" D $rank |
        sed -n 's/.* pid \([0-9]*\) .*/\1/p')" || give_up "$case: rank $rank is not on $host"
}

# MooseFS blocks a write to what a crashed client has locked for two minutes, even after SIGKILL.
# Such a rank still holds its consensus log, so a resume is rightly refused.
has_no_ranks() {
    ! on "$1" ps -e -L -o stat=,comm= | grep -Eq '^[^Z].* (site_churn|heat|cairn)'
}

# Only with named state does a resumed run not print its earlier output again.
keep_output() {
    [ "$mode" = named ] || : >"$room/printed"
    cat "$out" >>"$room/printed"
}

disturb() {
    local fault=${faults[$1]} before
    before=$(got_over)
    if [ "$fault" = crash ]; then crash "$second"; else kill_rank; fi
    rm "$gates/$((8 * $1 + 8))"
    case $fault in
    kill | spare)
        until_true 60 has_recovered "$before"
        [ "$fault" = kill ] || expect_text "$err" 'recovered in place' "$case"
        ;;
    *)
        finish
        keep_output
        [ "$fault" = swap ] || power_on "$second"
        until_true 60 has_no_ranks "$first" || give_up "$case: a rank on $first does not end"
        [ "$fault" = crash ] || read -r first second <<<"$second $first"
        launch $(($1 + 1))
        ;;
    esac
}

for case; do
    what=$case mode=${case%:*} first=a second=b
    IFS=, read -ra faults <<<"${case#*:}"
    choose_job
    rm -rf "$room"/{plain,gates,let-go,printed}
    mkdir "$room/plain" "$gates"
    run env -C "$room/plain" mpirun "${raw[@]}" --oversubscribe -n 2 "${reference[@]}"
    expect_code 0 "$case: the undisturbed run"
    cp "$out" "$room/expected"

    for i in "${!faults[@]}"; do
        touch "$gates/$((8 * i + 3))" "$gates/$((8 * i + 8))"
    done
    cwd=$mnt/$((++runs))
    cwd=$room on a mkdir "$mnt/$runs"
    launch 0
    for i in "${!faults[@]}"; do
        advance "$i"
        disturb "$i"
    done
    let_go
    finish
    expect_code 0 "$case"
    keep_output
    diff <(grep -v second "$room/expected") <(grep -v second "$room/printed") ||
        fail "$case: the output differs"
    # A client may keep old pages of the file that both ranks write, so a new one compares.
    if [ "$mode" != named ]; then
        crash b
        power_on b
        on b diff -rq "$room/plain/out" out >"$room/difference" 2>&1 ||
            show=$room/difference fail "$case: the files differ"
    fi
    echo "  $file_system, $case: $SECONDS s"
done
report
