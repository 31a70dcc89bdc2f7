#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/transparent/image/agent/calendar.c src/transparent/image/agent/clocks.c
# covers: src/command/supervisor/restart/clock.c src/foundation/base/clock_gaps.c
# GROMACS with -maxh waits for a day after a stop, and again after a kill. Its results are those of
# a plain run. With --no-pause-clock it ends early, and the resume has said why.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"

command -v gmx_mpi >/dev/null || skip "gmx_mpi is not installed"
cp -r "$top/tests/mpi/transparent/inputs" "$tools/preload_later.so" "$room/"
export OMP_NUM_THREADS=1
program gmx 2 gmx_mpi mdrun -deffnm water -reprod -pin off -nsteps 3000 -maxh 12 -cpt -1
run env -C "$room/inputs/gmx" gmx_mpi solvate -cs spc216 -box 2.6 -o start.gro -p water.top
expect_code 0 "gmx solvate"
run env -C "$room/inputs/gmx" gmx_mpi grompp -f water.mdp -c start.gro -p water.top -o water.tpr
expect_code 0 "gmx grompp"

# The trajectories, the energies and the last coordinates are compared.
mask_gmx() {
    rm water.log && [ -s water.gro ]
}

# start_next_day OPTION...
start_next_day() {
    echo >>"$room/days"
    compose -n "$ranks" --interval off "$@" -- "${command[@]}"
    start LD_PRELOAD="$room/preload_later.so" LATER_BY="$room/days" CAIRN_OWN_PRELOAD=preload_later "${cairn_line[@]}"
}

start_and_stop() {
    fresh_directories
    start_next_day
    await_text "$work/water.log" '^ +Step +Time' 2
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null
    finish
    expect_code 85 "a stop"
}

under_mpirun

start_and_stop
reports=$(grep -Ec '^ +Step +Time' "$work/water.log")
start_next_day
await_text "$work/water.log" '^ +Step +Time' $((reports + 2))
take_snapshot
kill_job
start_next_day
collect paused
same_results mpirun paused

start_and_stop
start_next_day --no-pause-clock
finish
expect_text "$work/water.log" 'Run time exceeded' "the true clock"
expect_text "$err" 'time of day jumps by (24 h|1 d).*--pause-clock' "the true clock"
report
