#!/bin/bash
# Files roll back under --transparent: appended, overwritten, created, renamed and removed ones, in
# place and after the whole job was killed, with a seccomp listener and without one. A file that the
# user has changed stops the resume, and a full DIR stops the run.
# shellcheck disable=SC2016 # the script is for an inner shell
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

# No phase can be repeated without its undo: it would fail, or leave other bytes.
script='set -e; exec {never}<> <(:); rank=$OMPI_COMM_WORLD_RANK
    mkdir "at-0.$rank"; echo 1 >"state.$rank"; echo >"old-0.$rank"; exec {log}>"log.$rank"
    for phase in 1 2 3 4; do
        echo "phase $phase" >&"$log"
        echo "the same line from both ranks" >>shared
        read -r value <"state.$rank"; echo $((value * 7 + phase)) 1<>"state.$rank"
        mv "at-$((phase - 1)).$rank" "at-$phase.$rank"; mkdir "at-$phase.$rank/$phase"
        rm "old-$((phase - 1)).$rank"; echo "$phase" >"new.$rank"; mv "new.$rank" "old-$phase.$rank"
        echo "phase $phase: rank $rank"
        until [ -e "$1/$phase" ]; do read -rt 0.02 -u "$never" || true; done
    done'
command=(-n 2 --spares 1 --interval off -- bash -c "$script" bash "$gates")

reach_both() {
    reach "$1" && await_text "$out" "^phase $1:" 2
}

expect_files() {
    open_gates && finish
    expect_code 0 "$what"
    diff -r "$room/reference" "$work" || fail "$what: the files differ"
}

# expect_tracer yes|no
expect_tracer() {
    local found=no
    grep -q '^TracerPid:.[1-9]' "/proc/$(keeper_of 0)/status" && found=yes
    [ "$found" = "$1" ] || fail "$what: is the keeper traced: $found"
}

afresh "under mpirun"
open_gates
run "${as_user[@]}" mpirun "${raw[@]}" --oversubscribe -n 2 bash -c "$script" bash "$gates"
[ "$code" -eq 0 ] || give_up "plain mpirun has failed with status $code"
cp -R "$work" "$room/reference"

afresh "a death in place, a killed job, and the user's change"
begin_transparent "${command[@]}"
reach_both 1 && take_snapshot
[ "$(uname -r | cut -d. -f1)" -lt 6 ] || expect_tracer no
reach_both 2 && kill_program 1 && await_recoveries 1
reach_both 3 && kill_job
echo "a note of the user" >>"$work/log.1"
cp -R "$work" "$room/changed"
run_transparent "${command[@]}"
expect_code 66 "$what"
expect_text "$err" "/log.1 has another size than the job left.* No file was touched.*--force to resume" "$what"
diff -r "$room/changed" "$work" || fail "$what: the refused resume has changed files"
truncate -s -19 "$work/log.1"
begin_transparent "${command[@]}"
expect_files

if small_disk 64m; then
    afresh "a full DIR ends the run before a change that could not be rolled back"
    give "$room/small" && dir=$room/small/run
    begin_transparent "${command[@]}"
    reach_both 1 && take_snapshot
    cat /dev/zero >"$room/small/filler" 2>/dev/null
    open_gates && finish
    expect_code 73 "$what"
    expect_text "$err" 'ended before a change of a file.*No space left' "$what"
    rm "$room/small/filler"
    begin_transparent "${command[@]}"
    expect_files
fi

afresh "without a listener"
as_user+=("$(reachable "$tools/plain_no_listener")")
begin_transparent "${command[@]}"
reach_both 1 && take_snapshot
expect_tracer yes
reach_both 2 && kill_program 0 && await_recoveries 1
reach_both 3 && kill_job
begin_transparent "${command[@]}"
expect_files
expect_none_left "$what"
report
