#!/usr/bin/env bash
# Local snapshots in /dev/shm, where mpirun has its own files, too: a restart finds them, nothing of
# them stays when the job is done, and `cairn prune` removes what a killed run leaves, but nothing
# of a run that lives.
. "$(dirname "$0")/../common.sh"

local=/dev/shm
heat=("$jobs/heat" --size 100 --steps 1000000 --work 500) # does not end before it is stopped

clean_up_more() {
    local run
    for run in "$room"/*/run.json; do
        rm -rf "$(folder_of "$(dirname "$run")")" "$(folder_of "$(dirname "$run")" | sed 's,/cairn-,/cairn-mpi-,')"
    done
}

# start NAME: a run in the background, until it has committed a local snapshot
start() {
    dir=$room/$1
    begin "$cairn" run --quiet -n 2 --dir "$dir" --local "$local" --interval shared=off,local=0.1 -- "${heat[@]}"
    until_true 30 rank_shows "$dir" 0 ' attempt [1-9]' || give_up "$1: no local snapshot"
}

folder_of() {
    sed -n "s,.*\"run\": *\"\([0-9a-f]*\)\".*,$local/cairn-\1,p" "$1/run.json"
}

has_local() {
    [ -n "$(find "$(folder_of "$1")" -name 'process-00000?.h5' 2>/dev/null)" ]
}

is_gone() {
    ! kill -0 "$1"
}

echo "- the launcher is killed: the next launch goes on from /dev/shm"
start restarted
mpirun=$(mpirun_of "$pid")
kill -KILL "$mpirun"
until_true 30 grep -q 'from node-local storage' "$err" || fail "the local snapshots were not found"

echo "- a run that is killed leaves them: cairn prune finds them, and leaves those of a run that lives"
alive=$dir
cp "$err" "$room/err-alive"
lives=$pid
start killed
kill -STOP "$pid"
ranks=$(ranks_of "$pid")
# shellcheck disable=SC2086
kill -KILL "$(mpirun_of "$pid")" $ranks "$pid"
for rank in $ranks; do
    until_true 10 is_gone "$rank" || fail "$rank lives"
done
left=$(folder_of "$dir")
: >"$(find "$left" -mindepth 1 -type d | head -n 1)/process-000001.h5.tmp" # what a process was at when it was killed
run "$cairn" prune --local "$local"
expect_code 0 "prune --local"
expect_text "$out" '^removed [0-9]+ files? of this host' "prune --local"
[ ! -e "$left" ] || fail "left: $(find "$left")"
has_local "$alive" || fail "those of the run that lives are gone"

kill -TERM "$lives"
until_true 60 is_gone "$lives" || fail "it does not stop"
run "$cairn" prune "$alive"
expect_code 0 "prune DIR"
[ ! -e "$(folder_of "$alive")" ] || fail "prune DIR left: $(find "$(folder_of "$alive")")"
report
