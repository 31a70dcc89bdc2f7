#!/usr/bin/env bash
# timeout: 200
# libcairnmpi and recovery in place: an MPI program whose processes are killed in all that it does
# goes on without a new launch, and has the right answer. One that dies too early, or whose start is
# not the same again, is launched anew.
in_memory=yes
. "$(dirname "$0")/../common.sh"
seed=${SEED:-$RANDOM}
RANDOM=$seed
echo "seed $seed (SEED=$seed repeats it)"

# killed N SPARES RECOVERIES RESTARTS DEATH...
killed() {
    what="$1 processes, $2 spares, killed at ${*:5}"
    echo "- $what"
    run "$cairn" run --quiet -n "$1" --spares "$2" --dir "$room/dir" --interval 0.02 -- \
        "$tools/layer_recover" 40 500 "${@:5}"
    expect_code 0 "$what"
    [ "$4" -ne 0 ] || expect_answer_once "$1"
    expect_text "$out" "^$1 processes: the right answer$" "$what"
    [ "$(grep -c 'recovered in place' "$err")" -eq "$3" ] || fail "$what: not $3 recoveries in place"
    [ "$(grep -c '; restart ' "$err")" -eq "$4" ] || fail "$what: not $4 restarts"
    rm -rf "$room/dir"
}

# A place that is taken is not heard: as if nobody had died.
expect_answer_once() {
    printf '%s\n' "$1 processes begin" "$1 processes: the right answer" | cmp -s - "$out" ||
        show=$out fail "$what: another output"
}

killed 3 2 2 0 1:0:reduce:8 0:1:wait:16
killed 4 2 2 0 2:0:alltoall:8 3:1:split:16
killed 2 2 1 0 0:0:scan:8 0:1:start:0
OWN=1 killed 2 2 2 0 1:0:alltoall:8 0:1:wait:16

places=(compute wait scan alltoall split safe reduce)
deaths=()
for i in 0 1 2 3; do
    place=${places[RANDOM % ${#places[@]}]}
    who=$((RANDOM % 3))
    [ "$place" != reduce ] || [ "$who" -ne 0 ] || who=1 # of three, process 0 adds nothing up itself
    deaths+=("$who:$i:$place:$((RANDOM % 32))")
done
killed 3 4 4 0 "${deaths[@]}"

killed 2 1 0 1 1:0:start:0
EARLY=1 killed 2 1 0 1
expect_text "$err" 'rank 1 ended before it had joined; restart ' "a death in MPI_Init"
CHANGED=1 killed 2 1 0 1 1:0:safe:20
expect_text "$err" 'before cairn_restore this program sends other messages to rank 0 than the first time' "another start"

AWAY=1 killed 2 1 0 1 0:0:wait:8
expect_text "$err" 'the function that called cairn_mpi_restore has returned' "another function"
expect_text "$err" 'this program cannot roll back in place \(it needs cairn_mpi_restore\): a rank was lost' \
    "another function"

echo "- in C++, by an exception"
if mpicxx -O1 -I "$top/include" "$top/tests/mpi/libcairnmpi/layer_unwind.cpp" -o "$room/unwind" -L "$build/src" \
    -lcairnmpi -Wl,-rpath,"$build/src"; then
    run "$cairn" run --quiet -n 2 --spares 1 --dir "$room/dir" --interval 0.02 -- "$room/unwind"
    expect_code 0 "C++"
    expect_text "$out" '^right, all ended$' "C++"
    expect_text "$err" '^cairn: rank 1 recovered in place' "C++"
    rm -rf "$room/dir"
else
    fail "C++: it cannot be compiled"
fi

echo "- without spares"
run "$cairn" run --quiet -n 2 --dir "$room/dir" --interval 0.02 -- "$tools/layer_recover" 40 500 1:0:alltoall:20
expect_code 0 "without spares"
expect_text "$out" '^2 processes: the right answer$' "without spares"
expect_deaths 1 "without spares"
report
