#!/usr/bin/env bash
# timeout: 600
# Kills a program whose threads, processes and ranks race for names (tests/sites/races.c). No resume
# may be refused or inexact. The arguments choose cases. KILLS=N kills more, and RANKS=N sets the ranks.
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"
cp "$tools/site_races" "$room/"
kills=${KILLS:-4}

expect_no_doubt() {
    ! grep -E "warning: .*($work|$TMPDIR)/" "$err" || fail "$name: Cairn has warned of these files"
}

case_plain() {
    survives "$kills"
}

# kill_whole_job cleans the temporary directory, and the other ways leave it.
case_temporary() {
    local ways=("${ways[@]}") as_user=("${as_user[@]}" "RACES_DIR=$TMPDIR/races")
    without_undo
    survives "$kills"
}

mask_temporary() {
    [ -d out ] || mv "$TMPDIR/races" out
}

has_raced() {
    local files=${raced_in:-$work/out}
    [ "$files" -nt "$room/begun" ] && [ -d "$files/directory-0" ] && pgrep -f "^$room/site_races" >/dev/null
}

# The whole job is killed at any moment, also before its first snapshot.
case_script() {
    local i way=script
    fresh_directories
    printf '#!/bin/sh\nmpirun --oversubscribe -n %s %s\n' "$ranks" "${command[*]}" >"$room/job"
    chmod 755 "$room/job" && touch "$hold"
    compose --interval 0.2 -- "$room/job"
    for ((i = 0; i < kills; i++)); do
        touch "$room/begun"
        start "HOLD=$hold" "${cairn_line[@]}"
        poll has_raced || give_up "$name: the run has ended after $i kills"
        nap "0.$(printf %03d $((RANDOM % 700)))"
        still_lives "$pid" || give_up "$name: the run has ended after $i kills"
        kill_job
        [ -z "${raced_in-}" ] || ((RANDOM % 3 > 0)) || rm -r "$raced_in"
    done
    rm "$hold"
    start "HOLD=$hold" "${cairn_line[@]}"
    collect killed
    same_results "$expected" killed
    kills_by_way[script]=$kills
}

# A step races among temporary files, which are sometimes cleaned. Only an argument chooses this.
case_step() {
    local raced_in=$TMPDIR/races as_user=("${as_user[@]}" "RACES_DIR=$TMPDIR/races")
    case_script
}

mask_step() {
    mask_temporary
}

[ $# -gt 0 ] || set -- plain temporary script
for chosen; do
    program "$chosen" "${RANKS:-2}" "$room/site_races" 2 12 "$seed"
    [ -n "${expected-}" ] || under_mpirun
    "case_$chosen"
    expect_no_doubt
done
report_kills
