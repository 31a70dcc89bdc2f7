#!/bin/bash
# Wrapper scripts, programs without MPI, and signals under --transparent.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
make_reference 2

# The script hides the death from everybody but Cairn.
afresh "a script that ends with 0 after its program was killed"
begin_transparent -n 2 --spares 2 --interval off -- sh -c '"$@" | cat; exit 0' sh "${steps[@]}"
reach 1 && take_snapshot
reach 2 && kill_program 1 plain_steps && await_recoveries 1
reach 3 && take_snapshot
reach 4 && kill_program 0 cat && await_recoveries 2
expect_completion
expect_count "$err" 'recovered in place' 2

afresh "the journal's link to a removed file is not counted"
seq 9 >"$work/first" && give "$work/first"
run_transparent -n 1 --interval off -- sh -c 'ln first second && rm first && stat -c %h second && gzip second'
expect_code 0 "$what"
expect_count "$out" '^1$' 1

# The file is opened in the mount namespace of a restore, and only the journal's link keeps it.
afresh "a restored program writes to a file that it has removed"
seq 9 >"$work/scratch" && give "$work/scratch"
begin_transparent -n 1 --interval off -- bash -c 'gate() { echo "phase $2:"; until [ -e "$1/$2" ]; do sleep 0.02; done; }
    gate "$1" 1; exec 3>>scratch; rm scratch; gate "$1" 2; echo more >&3; gate "$1" 3; wc -l </dev/fd/3' bash "$gates"
reach 1 && take_snapshot && kill_program 0 && await_recoveries 1
reach 2 && take_snapshot
reach 3 && kill_program 0 && await_recoveries 2
open_gates && finish
expect_code 0 "$what"
expect_count "$out" '^10$' 1
expect_count "$err" 'cannot be recorded' 0

afresh "a crash behind a script that hides it"
open_gates
run_transparent -n 2 --interval off -- bash -c '"$@"; exit 0' bash "${steps[@]}" 1@1:raise=6
expect_code 134 "$what"
expect_count "$err" '^cairn: run: rank 1 crashed \(signal 6, .* at the same place' 1

afresh "a script that survives a tool's crash, kills others, and leaves a child to write its last line"
has_exited() { [ -z "$1" ] || is_dead "$1"; }
begin_transparent -n 1 --interval off -- bash -c 'ulimit -c 0; bash -c "kill -SEGV \$\$"
    timeout -s KILL 0.01 sleep 100; sleep 100 & kill $!; wait
    (until [ -e "$1/1" ]; do sleep 0.02; done; echo late) &
    echo "phase 1:"' bash "$gates"
reach 1 && await "the end of the script" has_exited "$(program_of 0)"
open_gates && finish
expect_code 0 "$what"
expect_count "$out" '^late$' 1
expect_count "$err" '; restart ' 0

afresh "two independent copies of a program without MPI"
begin_transparent -n 2 --spares 1 --interval off -- bash -c 'exec {never}<> <(:)
    for phase in 1 2 3; do
        echo "$phase" >>"list.$OMPI_COMM_WORLD_RANK"
        echo "phase $phase: rank $OMPI_COMM_WORLD_RANK"
        until [ -e "$1/$phase" ]; do read -rt 0.02 -u "$never"; done
    done' bash "$gates"
reach 1 && await_text "$out" '^phase 1' 2 && take_snapshot
reach 2 && await_text "$out" '^phase 2' 2 && kill_program 1 && await_recoveries 1
open_gates && finish
expect_code 0 "$what"
[ "$(sort "$out" | uniq | wc -l) $(wc -l <"$out")" = "6 6" ] || show=$out fail "$what: not each line once"
[ "$(cat "$work/list.0" "$work/list.1" | xargs)" = "1 2 3 1 2 3" ] || fail "$what: the files are wrong"

afresh "a script that starts its MPI program after Cairn was moved"
mkdir -p "$room/old/bin" && cp "$cairn" "$room/old/bin/" && cp -R "$build/libexec" "$room/old/"
command=(-n 2 --interval off -- bash -c 'exec {never}<> <(:)
    echo "waiting" >&2
    until [ -e "$1/moved" ]; do read -rt 0.02 -u "$never"; done
    "${@:2}"' bash "$gates" "${steps[@]}")
cairn=$room/old/bin/cairn begin_transparent "${command[@]}"
await_text "$err" '^waiting' 2 && take_snapshot
kill -TERM "$pid" && finish
expect_code 85 "$what"
rm -r "$room/old" && : >"$gates/moved"
begin_transparent "${command[@]}"
expect_completion
expect_count "$err" '^waiting|cannot be preloaded' 0

# CAIRN_TERM is what `cairn run` sets under Slurm, which signals every process of the step. The
# program would leave early after SIGTERM, and die of SIGUSR1.
afresh "signals to every process, behind a script with exec"
command=(-n 2 --interval off -- sh -c 'exec "$@"' sh "${steps[@]}" all@0:handle=15)
CAIRN_TERM=$patience begin_transparent "${command[@]}"
signal_ranks() {
    local rank all=()
    for rank in 0 1; do
        mapfile -t -O "${#all[@]}" all < <(processes_of "$rank" && keeper_of "$rank" && companion_of "$rank")
    done
    kill "-$1" "${all[@]}"
}
reach 1 && signal_ranks USR1 && await "a snapshot" has_snapshot_above 0
reach 2 && signal_ranks TERM
finish && collect_output
expect_code 85 "$what"
expect_text "$err" 'stopped at snapshot [2-9]' "$what"
expect_count "$err" '; restart |killed' 0

what="signals that mpirun forwards"
begin_transparent "${command[@]}"
reach 3
before=$(newest_snapshot)
kill -USR1 "$(mpirun_of "$pid")" && await "a snapshot" has_snapshot_above "$before"
kill -TSTP "$(mpirun_of "$pid")" && await "a suspended program" is_stopped "$(program_of 1)"
kill -CONT "$(mpirun_of "$pid")"
expect_completion
expect_count "$err" '; restart ' 0
report
