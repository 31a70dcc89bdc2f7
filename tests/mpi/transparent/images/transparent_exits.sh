#!/bin/bash
# Under --transparent a program's own end is passed on and never restarted, and a crash that repeats
# ends the run.
in_memory=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"

# ends ACTION STATUS MESSAGE [OPTION...]
ends() {
    afresh "$1${4:+ beside spares}"
    open_gates
    run_transparent -n 2 --interval off "${@:4}" -- "${steps[@]}" "$1"
    expect_code "$2" "$what"
    expect_count "$err" "^cairn: run: $3" 1
    expect_count "$err" '; restart |recovered in place|stopped at' 0
    expect_none_left "$what"
}

ends all@2:finalize=75 75 'rank [01] ended with exit status 75'
expect_text "$out" 'last words of rank 0' "$what"
expect_text "$out" 'last words of rank 1' "$what"
expect_count "$err" '^last error of rank [01]' 2
ends 1@2:exit=85 85 'rank 1 ended with exit status 85' --spares 1
expect_text "$out" 'last words of rank 1' "$what"
ends 1@1:abort=7 7 'rank 1 called MPI_Abort with error code 7' --spares 1
expect_count "$err" '^last error of rank 1' 1
ends 0@1:exit=0 1 'rank 0 exited without calling MPI_Finalize'
expect_text "$out" 'last words of rank 0' "$what"
ends 1@1:starve 1 "Cairn's MPI library has failed in rank 1"
expect_count "$err" '^cairn: rank 1: out of memory' 1

afresh "a crash that repeats, after a relaunch"
open_gates
run_transparent -n 2 --interval off -- "${steps[@]}" 1@2:raise=11
expect_code 139 "$what"
expect_count "$err" 'rank 1 crashed \(signal 11.*; restart 1 of' 1
expect_count "$err" '^cairn: run: rank 1 crashed \(signal 11, .* at the same place' 1
expect_count "$err" '; restart ' 1
expect_count "$out" '^phase 2' 1

afresh "a crash of all ranks that repeats, in place"
begin_transparent -n 2 --spares 2 --interval off -- "${steps[@]}" all@2:raise=8
reach 1 && take_snapshot
open_gates && finish
expect_code 136 "$what"
expect_count "$err" '^cairn: run: rank [01] crashed \(signal 8, .* at the same place' 1
expect_count "$err" '; restart |recovered in place' 1
expect_none_left "$what"

afresh "one rank exits before MPI_Init"
# shellcheck disable=SC2016 # for the inner shell
run_transparent -n 2 --interval off -- sh -c 'if mkdir first 2>/dev/null; then exec "$@"; fi' sh "${steps[@]}"
expect_code 1 "$what"
expect_count "$err" '^cairn: run: rank [01] exited without calling MPI_Init' 1

afresh "a program that cannot be executed"
echo '#!./inner' >"$work/script" && echo '#!/no/such/interpreter' >"$work/inner" && chmod +x "$work"/*
run_transparent -n 2 -- ./script
expect_code 127 "$what"
expect_count "$err" '^cairn: run: rank 0 cannot start the program' 1

afresh "a failure of Cairn's library, which a script ignores"
# shellcheck disable=SC2016 # for the inner shell
run_transparent -n 1 -- sh -c 'prlimit --nofile=4 "$@"; true' sh "${steps[@]}"
expect_code 1 "$what"
expect_count "$err" "^cairn: run: Cairn's MPI library has failed in rank 0" 1

afresh "a limit on file sizes that is too low"
as_user+=(prlimit --fsize=$((14 << 20)))
run_transparent -n 1 -- true
expect_code 2 "$what"
expect_count "$err" '^cairn: run: the hard limit on file sizes .ulimit -f. must be at least' 1
report
