#!/bin/bash
# Scattered writes over old bytes pass the journal's filter, and roll back after a kill in the middle
# of one. That holds too if the table of grants is on the host, and if it is lost there.
# A script's opens for reading pass while it has no step.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

writes=("$(reachable "$tools/plain_writes")" "$gates")
command=(-n 1 --interval off -- "${writes[@]}" scatter)

kill_in_write() {
    local program
    begin_transparent "${command[@]}"
    reach 1 && take_snapshot
    program=$(program_of 0)
    touch "$gates"/{0,1}
    await "the stop in a write" grep -q '^State:.T' "/proc/$program/status"
    kill -STOP "$(companion_of 0)" # so that nothing ends the grant
    kill_job
    rm "$gates/0"
    table=$(readlink "$dir"/transparent/*/journal/grants-*)
}

expect_passed_writes() {
    expect_code 0 "$what"
    if [ "$(uname -r | cut -d. -f1)" -ge 6 ] && grep 'through the listener' "$err"; then
        fail "$what: writes do not pass the filter"
    fi
}

# The program checks its records.
expect_exact_resume() {
    run_transparent "${command[@]}"
    expect_passed_writes
}

afresh "the table is in DIR"
kill_in_write
run "${as_user[@]}" "$cairn" show --journal "$dir" # which leaves out a grant whose checksum is wrong
expect_text "$out" 'CHANGE .* at 2048000\.\.' "$what"
expect_exact_resume
expect_unsaid warning "$what"
show=$notes expect_text "$notes" 'spent .* on tracking files, wrote [0-9.]+ MiB' "$what"

afresh "granted appends are in the manifest, and none repeats a line that has stayed"
# shellcheck disable=SC2016 # for the inner shell
appends=(-n 1 --interval off -- bash -c 'lines() { for i in {1..300}; do echo "$i"; done; }
    gate() { echo "phase $1:"; until [ -e "$0/$1" ]; do sleep 0.05; done; }
    lines >>rows; exec 3>>log; gate 1
    { [ ! -e "$0/2" ] || lines; echo done; } >&3; gate 2' "$gates")
begin_transparent "${appends[@]}"
reach 1 && take_snapshot
reach 2 && echo neighbour >>"$work/log"
kill_job
truncate -s -4 "$work/rows"
open_gates
run "${as_user[@]}" "$cairn" resume --force "$dir"
expect_code 0 "$what"
expect_text "$err" 'output file rows has changed' "$what"
[ "$(grep -cx 'done' "$work/log")" -eq 1 ] || fail "$what: the line is repeated"

afresh "a stop without a cut comes in the middle of a write"
run_transparent -n 1 --interval off -- "${writes[@]}" look
expect_passed_writes

afresh "opens for reading"
echo 1 | tee "$work/input" >"$work/out" # the second has the name of the log
# shellcheck disable=SC2016 # for the inner shell
run_transparent --script --interval off -- bash -c '"$@" read input; "$@" read out
    mpirun -n 1 sh -c "touch begun; until [ -L over ]; do sleep 0.05; done" &
    until [ -e begun ]; do sleep 0.05; done
    "$@" read input; ln -s . over; wait' bash "${writes[@]}"
expect_code 0 "$what"
if [ "$(uname -r | cut -d. -f1)" -ge 6 ]; then
    printf 'opens %s\n' pass 'are stopped'{,} | diff - "$out" || fail "$what: alone, of the log, and beside a step"
fi

LD_PRELOAD=$(reachable "$tools/preload_copy_on_write.so")
export LD_PRELOAD

afresh "the table is on the host"
kill_in_write
[ -f "$table" ] || fail "$what: it is not there"
expect_exact_resume
expect_unsaid warning "$what"
[ ! -e "$table" ] || fail "$what: it is left there"

afresh "the table is lost"
kill_in_write
runs=$(od -An -tu1 -j4097 -N1 "$table") # of the first grant; none if that has just been renewed
rm "$table" || fail "$what: there was none"
expect_exact_resume
[ "$runs" -eq 0 ] || expect_text "$err" 'warning: .*records' "$what"
report
