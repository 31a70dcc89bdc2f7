#!/usr/bin/env bash
# timeout: 200
# MPI programs in C, C++ and Fortran over libcairnmpi are killed at random moments: in compute, in each
# kind of collective call, in MPI_Waitall, and during the start; with 0, 1 and 2 spares.
# The answer is always the same.
#
#   COUNT=200 SEED=7 tests/mpi/libcairnmpi/layer_kills.sh
#
# SEED repeats the choices, and FIRST is the trial to begin with.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
count=${COUNT:-3} first=${FIRST:-0}
seed=${SEED:-$RANDOM}
echo "seed $seed (SEED=$seed repeats it)"

markers=/dev/shm/$(basename "$room")
clean_up_more() {
    rm -f "$markers"-death-*
}

sources=$top/tests/mpi/libcairnmpi/kills
options=(-O1 -I "$top/include")
libraries=(-L "$build/src" -lcairnmpi "-Wl,-rpath,$build/src")
mpicc "${options[@]}" -c "$sources/moment.c" -o "$room/moment.o" &&
    mpicc "${options[@]}" "$sources/in_c.c" "$room/moment.o" -o "$room/c" "${libraries[@]}" &&
    mpicxx -DOMPI_SKIP_MPICXX "${options[@]}" "$sources/in_cxx.cpp" "$room/moment.o" -o "$room/c++" "${libraries[@]}" &&
    mpif90 -ffree-line-length-none -J "$room" "${options[@]}" "$sources/in_fortran.F90" "$room/moment.o" \
        -o "$room/fortran" "${libraries[@]}" || give_up "the programs cannot be compiled"

steps=30
moments=$((steps * 30)) # of each process, at least
languages=(c c++ fortran)

# The answer of so many processes that nobody has killed.
undisturbed() {
    [ ! -f "$room/answer-$1" ] || return 0
    run env KILLS= "$cairn" run --quiet --interval off --dir "$room/dir" -n "$1" -- "$room/c" $steps
    expect_code 0 "$1 processes, undisturbed"
    expect_text "$out" "^$1 processes: [0-9]+\$" "$1 processes, undisturbed"
    cp "$out" "$room/answer-$1"
    rm -rf "$room/dir"
}

# Where deaths strike: PROCESS:MOMENTS:MICROSECONDS for each. A quarter of them is in the start.
draw_deaths() {
    local times=$((1 + RANDOM % 3)) i at
    deaths=
    for ((i = 0; i < times; i++)); do
        at=$((RANDOM % 4 ? RANDOM % (moments * 3 / 4 / times) : RANDOM % 4))
        deaths+="${deaths:+ }$((RANDOM % processes)):$at:$((RANDOM % (RANDOM % 2 ? 100 : 5000)))"
    done
}

for ((trial = first; trial < first + count; trial++)); do
    RANDOM=$((seed + trial))
    language=${languages[trial % 3]}
    spares=$(((trial / 3 + trial) % 3))
    processes=$((2 + (trial / 9 + 1) % 3))
    draw_deaths
    undisturbed $processes
    what="trial $trial: $language, $processes processes, $spares spares, deaths $deaths"
    echo "- $what"
    spare=()
    [ $spares -eq 0 ] || spare=(--spares "$spares")
    run env KILLS="$deaths" KILLS_ROOM="$markers" "$cairn" run --quiet --interval 0.02 \
        --dir "$room/dir" -n $processes "${spare[@]}" -- "$room/$language" $steps
    expect_code 0 "$what"
    cmp -s "$out" "$room/answer-$processes" || show=$out fail "$what: another answer"
    [ "$(find "$markers"-death-* -type f | wc -l)" -eq "$(wc -w <<<"$deaths")" ] || fail "$what: not all were killed"
    [ "$(got_over)" -gt 0 ] || fail "$what: nobody noticed"
    rm -rf "$markers"-death-* "$room/dir"
done
report
