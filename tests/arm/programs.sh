#!/usr/bin/env bash
# Whole runs in an aarch64 guest, with the default settings.
#
#   programs.sh demo|mpich|lammps|python|script   killed at random, and equal to an undisturbed run
#   programs.sh leave NAME                        stops a run, and stores it as /shared/NAME.tar
#   programs.sh arrive NAME [REFUSAL]             resumes that run in another guest, or is refused
# shellcheck source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
what=$1

# To start a program takes a guest about 50 ms, so the usual polling would take most of its time.
nap() {
    read -rt 0.5 -u "$never" || true
}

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

# Waits for up to an eighth more of the lines of the file `progress`.
advance() {
    reached=$((${reached:-0} + 1 + RANDOM % (lines / 8)))
    await "line $reached of $lines" has_lines "$work/progress" '' "$reached"
}

# disturb COMMAND...: twice takes a snapshot, and later runs this.
disturb() {
    local round
    for round in 1 2; do
        advance
        "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || give_up "$what: no snapshot"
        advance
        "$@" "$round"
    done
}

# kill_rank RANKS ROUND: the run is in $dir, or in its newest step.
kill_rank() {
    local dir=$dir
    [ ! -d "$dir/steps" ] || dir=$(find "$dir/steps" -maxdepth 1 -name '0*' | sort | tail -n 1)
    kill_program $((RANDOM % $1))
    await_text "$dir/log/mpirun.log" 'recovered in place|restarted from snapshot' "$2"
}

# survive RANKS OPTION... COMMAND...
survive() {
    begin "${as_user[@]}" "$cairn" --dir "$dir" "${@:2}"
    disturb kill_rank "$1"
    finish
    expect_code 0 "$what"
}

expect_same() {
    diff "$room/expected.out" "$out" && diff -r "$@" "$room/expected" "$work" || fail "$what: another result"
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

# The whole job dies, once in each step, and the same command resumes it.
kill_and_repeat() {
    kill_job
    "${as_user[@]}" "$cairn" --dir "$dir" "$room/job.sh" >>"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
    reached=$((reached + lines / 4))
}

script() {
    compile_nbody
    cat >"$room/job.sh" <<JOB
#!/bin/bash
set -e
mkdir results
for steps in 150 160; do
    mpirun -n 2 $room/nbody /dev/stdout \$steps >>progress
    sort -r progress | sed -n 1,3p | tee results/\$steps | gzip -n >>all.gz
done
mv results done && cat done/*
JOB
    chmod +x "$room/job.sh"
    undisturbed "$room/job.sh"
    begin "${as_user[@]}" "$cairn" --dir "$dir" "$room/job.sh"
    disturb kill_and_repeat
    finish
    expect_code 0 "$what"
    expect_same
}

# --- from one guest to another ---

# A run is resumed at the same paths.
use_fixed_paths() {
    work=/tmp/moved/work dir=/tmp/moved/run
    as_user=("${ordinary[@]}" env -C "$work" HOME=/tmp/moved)
    rm -rf /tmp/moved
}

leave() {
    compile_nbody
    undisturbed mpirun -n 1 "$room/nbody" progress 200
    use_fixed_paths
    mkdir -p "$work" && cp -R "$room"/{nbody,expected} /tmp/moved && give /tmp/moved
    begin "${as_user[@]}" "$cairn" run --transparent -n 1 --dir "$dir" -- ../nbody progress 200
    advance
    kill -TERM "$pid"
    finish
    expect_code 85 "the stop"
    tar -C /tmp -cf "/shared/$1.new" moved && mv "/shared/$1."{new,tar}
}

arrive() {
    use_fixed_paths
    tar -C /tmp -xf "/shared/$1.tar" || give_up "no run has left as $1"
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
