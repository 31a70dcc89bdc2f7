#!/usr/bin/env bash
# timeout: 600
# covers: src/transparent src/command/supervisor src/command/rank
# main
# --transparent on several hosts, without a batch system: an ordinary user's LAMMPS moves between
# hosts and loses some, and its files are those of an undisturbed run. hosts.sh says what the hosts
# are. `bash transparent_hosts.sh NAME...` runs only those of the functions at the end.
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
# shellcheck source=transparent/melt.sh
. "$(dirname "$0")/transparent/melt.sh"
melt=(sh ./follow "${melt[@]}")
run_undisturbed
# shellcheck source=transparent/nodes.sh
. "$(dirname "$0")/transparent/nodes.sh"
nodes=(stone moss fern reed)
limit=30

# start 'HOST:SLOTS...' OPTION...
start() {
    begin_on_hosts "$1" --interval off "${@:2}" -- "${melt[@]}"
}

new_run() {
    what=$1
    echo "- $what"
    fresh && prepare_melt
    : >"$room/shown"
    start "${@:2}"
    await "the first phase" is_at_gate
}

# The snapshot is requested while a phase is computed. One more phase changes the files after it.
advance() {
    local before
    before=$(newest_snapshot)
    open_next_gate
    kill -USR1 "$(pgrep -P "$pid")"
    await "a snapshot" has_snapshot_above "$before"
    open_next_gate
    await "phase $((opened + 1))" is_at_gate
}

# A rollback has shortened the files by now, and the program has caught up again.
catch_up() {
    open_next_gate
    await "phase $((opened + 1))" is_at_gate
}

finish_run() {
    open_all_gates
    finish
    expect_code 0 "$what"
    cp "$out" "$room/shown"
    expect_undisturbed "$what" "$room/shown"
    until_true 30 is_empty head "${nodes[@]}" || fail "$what: processes are left"
}

moves() {
    new_run "killed, and resumed with other hosts and placements" 'stone:1 moss:1 fern:1'
    advance
    expect_hosts 'stone moss fern'
    fail_all
    start 'reed:3'
    catch_up
    expect_text "$notes" 'restarted from snapshot' "$what"
    advance
    expect_hosts 'reed reed reed'
    fail_all
    start 'fern:1 stone:2'
    catch_up
    expect_hosts 'fern stone stone'
    advance
    finish_run
}

# The host's daemon lives on, since mpirun ends a job that loses one.
ranks_are_lost() {
    local id
    new_run "the ranks of a host are replaced in place on another one" 'stone:1 moss:1 fern:1 reed:2' --spares 1
    advance
    for id in $(processes_on moss); do
        grep -qsxE 'orted|prted|sh' "/proc/$id/comm" || kill -KILL "$id" 2>/dev/null
    done
    await_text "$notes" 'rank 1 recovered in place on a spare'
    catch_up
    expect_hosts 'stone reed fern'
    advance
    finish_run
    expect_unsaid 'restart [0-9]' "$what"
}

# The host hangs. When it runs again, DIR is in its reach, and its follower finds a gate open. Its
# rank has no vote, like most of a large job: a voter is not replaced while it locks its log.
comes_back() {
    local id
    CAIRN_ACCEPTORS=1 new_run "a host is cut off, is replaced in place, and comes back" \
        'stone:1 moss:1 fern:1 reed:2' --spares 1
    advance
    signal_hosts STOP fern
    signal_hosts STOP fern # what was being forked
    cut_off fern
    await_text "$notes" 'rank 2 recovered in place on a spare'
    catch_up
    expect_hosts 'stone moss reed'
    await_text "$work/followed" "^$opened$"
    cp -r "$work" "$room/before"
    for id in $(processes_on fern); do # first, or its companion might end it before it tries
        ! grep -qsx perl "/proc/$id/comm" || kill -CONT "$id"
    done
    await "the old follower's write" is_writing fern
    signal_hosts CONT fern
    heal fern
    await "the end of the old program" has_no_program fern
    diff -r "$room/before" "$work" >"$work.diff" || show=$work.diff fail "$what: the old program has changed files"
    advance
    finish_run
}

write_call=$(call_number write)
# A process of the host is held in write(1, ...), or one line too many has got through.
is_writing() {
    local id
    for id in $(processes_on "$1"); do
        ! grep -qs "^$write_call 0x1 " "/proc/$id/syscall" || return 0
    done
    has_lines "$work/followed" . $((opened + 1))
}

has_no_program() {
    ! on "$1" pgrep -x lmp
}

host_is_lost() {
    new_run "a host fails with its daemon" 'stone:1 moss:1 fern:1 reed:1'
    advance
    signal_hosts KILL moss
    await_recoveries 1
    catch_up
    finish_run
}

# start_script 'HOST:SLOTS...' SCRIPT: its ranks call `pause PHASE`.
start_script() {
    # shellcheck disable=SC2016 # for the inner shell
    begin_on_hosts "$1" --interval off -- bash -c 'set -e; rank=$OMPI_COMM_WORLD_RANK
        pause() { : >"at-$1.$rank"; until [ -e "$HOME/go-$1" ]; do sleep 0.05; done; }
        '"$2"
}

# reach_pause PHASE
reach_pause() {
    : >"$room/home/go-$(($1 - 1))"
    await "phase $1" ls "$work/at-$1."{0,1,2}
}

# Ranks 0 and 1 share a directory, and rank 1 reads a file of rank 0. Ranks 0 and 2 use one name.
temporary_files() {
    # shellcheck disable=SC2016 # for the inner shell
    local script='mkdir -p /tmp/session; exec 3>"/tmp/session/log.$rank"
        [ "$rank" = 1 ] || echo "of $rank" >/tmp/same
        for phase in 1 2 3 4; do
            echo "$phase" >&3; mkdir "/tmp/session/$rank.$phase"; pause "$phase"
            rmdir "/tmp/session/$rank.$phase"
        done
        cat /tmp/same "/tmp/session/log.$rank" >"result.$rank"; ! ls -d "/tmp/session/$rank".* 2>/dev/null'
    what="temporary files follow their ranks, also back to a host that has old ones"
    echo "- $what"
    fresh && rm -f "$room"/home/go-*
    start_script 'stone:2 moss:1' "$script"
    reach_pause 1 && snapshot_on_hosts
    reach_pause 2 && fail_all
    start_script 'reed:3' "$script"
    finish
    expect_code 66 "$what"
    expect_text "$err" 'ranks [02] and [02] each have a file /tmp/same' "$what"
    start_script 'fern:1 reed:1 moss:1' "$script"
    reach_pause 3 && snapshot_on_hosts
    expect_no_text "$err" 'NOT EXACT' "$what"
    on reed grep -qx 'of 0' /tmp/same || fail "$what: rank 1 lacks the file of rank 0"
    reach_pause 4 && fail_all
    : >"$room/home/go-4"
    start_script 'stone:2 moss:1' "$script"
    finish
    expect_code 88 "$what"
    expect_text "$err" 'NOT EXACT: the job has used /tmp/same, which is a temporary file' "$what"
    expect_no_text "$err" 'NOT EXACT: .*/log' "$what"
    [ "$(cat "$work"/result.* | xargs)" = 'of 0 1 2 3 4 of 0 1 2 3 4 of 2 1 2 3 4' ] || fail "$what: wrong results"
}

deleted_file() {
    what="a deleted file that hosts share is refused"
    echo "- $what"
    fresh && rm -f "$room"/home/go-*
    start_script 'stone:1 moss:1 fern:1' 'exec 3>>scratch; pause 1; rm -f scratch; pause 2; exec 3>&-; pause 3'
    reach_pause 1 && reach_pause 2
    kill -USR1 "$(pgrep -P "$pid")"
    await_text "$err" 'shares the file .*/scratch \(deleted\) with a rank on host'
    reach_pause 3 && snapshot_on_hosts
    : >"$room/home/go-3"
    finish
    expect_code 0 "$what"
}

make_hosts
[ $# -gt 0 ] || set -- moves ranks_are_lost comes_back host_is_lost temporary_files deleted_file
for scenario; do
    "$scenario"
done
report
