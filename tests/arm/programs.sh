#!/usr/bin/env bash
# Whole runs in an aarch64 guest, with the default settings.
#
#   programs.sh demo|mpich|lammps|python|script   killed at random, and equal to an undisturbed run
#   programs.sh leave NAME                        stops a run, and stores it as /shared/NAME.tar
#   programs.sh stay NAME NEXT                    resumes that run, and stores it again as NEXT
#   programs.sh arrive NAME [REFUSAL]             resumes that run in another guest, or is refused
# shellcheck source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
what=$1

# To start a program takes a guest about 50 ms, so the usual polling would take most of its time.
fixed_nap=0.5

# compile_nbody [MPICC]: with signed return addresses. Fewer stars suit an emulator.
compile_nbody() {
    sed 's/^#define STARS  *960/#define STARS 240/' "$top/jobs/examples/nbody.c" >"$room/nbody.c"
    "${1:-mpicc}" -O1 -mbranch-protection=standard "$room/nbody.c" -o "$room/nbody" -lm || give_up "no nbody"
}

# undisturbed COMMAND...: its output and its files are the reference.
undisturbed() {
    run "${as_user[@]}" "$@"
    [ "$code" -eq 0 ] || give_up "$what: status $code without Cairn"
    mv "$work" "$room/expected" && mv "$out" "$room/expected.out" && fresh
    lines=$(wc -l <"$room/expected/progress")
}

# Waits for up to a tenth more of the lines of the file `progress`.
advance() {
    local more=$((1 + RANDOM % (lines / 10))) now=()
    [ ! -e "$work/progress" ] || mapfile now <"$work/progress"
    await "$more more of $lines lines" has_lines "$work/progress" '' $((${#now[@]} + more))
}

# A stop makes sure of a snapshot, which a short program could otherwise outrun.
stop_at_random() {
    advance
    kill -TERM "$pid"
    finish
    [ "$code" -eq 85 ] || give_up "$what: status $code after a stop"
}

# kill_rank RANKS: the run is in $dir, or in its newest step.
kill_rank() {
    local dir=$dir life step
    for step in "$dir"/steps/0*; do
        [ ! -d "$step" ] || dir=$step
    done
    life=$(next_life)
    kill_program $((RANDOM % $1))
    await "the recovery" has_computed "$life"
}

# survive RANKS OPTION... COMMAND...: is stopped, and later loses a rank and then all its processes.
survive() {
    local command=("${as_user[@]}" "$cairn" --dir "$dir" "${@:2}")
    begin "${command[@]}"
    stop_at_random
    begin "${command[@]}"
    advance
    kill_rank "$1"
    advance
    kill_job
    begin "${command[@]}"
    finish
    expect_code 0 "$what"
    expect_text "$err" 'resum' "$what"
}

expect_same() {
    diff "$room/expected.out" "$out" && diff -r "$room/expected" "$work" || fail "$what: another result"
}

demo() {
    compile_nbody
    undisturbed mpirun -n 2 "$room/nbody" progress 400
    survive 2 --spares 1 mpirun -n 2 "$room/nbody" progress 400
    expect_same
}

mpich() {
    compile_nbody mpicc.mpich
    undisturbed mpirun.mpich -n 2 "$room/nbody" progress 400
    survive 2 mpirun.mpich -n 2 "$room/nbody" progress 400
    expect_same
}

lammps() {
    sed 's/TEMPERATURE/3.0/g; s/ 0 7/ 0 4/g; s/^thermo .*/fix p all print 5 "$(pe:%.15g)" file progress screen no/' \
        "$top/tests/sites/job_scripts/melt.in" >"$room/melt.in"
    undisturbed mpirun -n 2 lmp -in "$room/melt.in" -log none -screen none
    survive 2 mpirun -n 2 lmp -in "$room/melt.in" -log none -screen none
    expect_same
}

python() {
    undisturbed python3 "$top/tests/arm/threads.py"
    survive 1 python3 "$top/tests/arm/threads.py"
    expect_same
}

script() {
    compile_nbody
    cat >"$room/job.sh" <<JOB
#!/bin/bash
set -e
mkdir results
for run in 'first 20' 'progress 400'; do
    mpirun -n 2 $room/nbody \$run >>energies
    sort -r energies | sed -n 1,3p | tee "results/\$run" | gzip -n >>all.gz
done
mv results done && cat done/*
JOB
    chmod +x "$room/job.sh"
    undisturbed "$room/job.sh"
    survive 2 "$room/job.sh"
    expect_same
}

# --- from one guest to another ---

# A run is resumed at the same paths.
use_fixed_paths() {
    work=/tmp/moved/work dir=/tmp/moved/run
    as_user=("${ordinary[@]}" env -C "$work" HOME=/tmp/moved)
    rm -rf /tmp/moved
}

stop_and_store() {
    stop_at_random
    tar -C /tmp -cf "/shared/$1.tar" moved
}

leave() {
    compile_nbody
    undisturbed mpirun -n 1 "$room/nbody" progress 400
    use_fixed_paths
    mkdir -p "$work" && cp -R "$room"/{nbody,expected} /tmp/moved && give /tmp/moved
    begin "${as_user[@]}" "$cairn" --dir "$dir" mpirun -n 1 ../nbody progress 400
    stop_and_store "$1"
}

unpack() {
    use_fixed_paths
    tar -C /tmp -xf "/shared/$1.tar" || give_up "no run has left as $1"
    lines=$(wc -l </tmp/moved/expected/progress)
}

stay() {
    unpack "$1"
    begin "${as_user[@]}" "$cairn" resume "$dir"
    stop_and_store "$2"
}

arrive() {
    unpack "$1"
    run "${as_user[@]}" "$cairn" resume "$dir"
    if [ $# -eq 1 ]; then
        expect_code 0 "$1"
        expect_text "$err" 'resuming from snapshot|restarted from snapshot' "$1"
        cmp /tmp/moved/{expected,work}/progress || fail "$1: another result"
    else
        expect_code 66 "$1"
        expect_text "$err" "${*:2}" "$1"
        has_committed "$dir" || fail "$1: the snapshot is gone"
    fi
}

"$@"
report
