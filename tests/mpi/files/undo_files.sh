#!/usr/bin/env bash
# By default, after kills, a stop and a failure, files and standard output equal those of an undisturbed run.
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"
writer=("$tools/layer_writer" 100)
reference plain 2 "${writer[@]}"

enter killed
EVENTS=kill@0,kill@setup,kill@restored, undoing --kill 0@30% --kill 1@60% -- "${writer[@]}"
expect_restarts 5 "kills before the first snapshot and after it"
expect_same plain "kills before the first snapshot and after it"
expect_no_text "$err" "warning" "kills"

enter stopped
EVENTS=stop@20, undoing -- "${writer[@]}"
expect_code 85 "a stop"
expect_text "$err" "leaves early" "what a stopped program prints"
run "$cairn" verify "$PWD.dir"
expect_code 0 "verify"
run "$cairn" run -n 2 --dir "$PWD.dir" --no-undo-files -- "${writer[@]}"
expect_code 2 "a resume without the journal"
expect_text "$err" "holds a run whose files roll back" "a resume without the journal"
run "$cairn" run -n 2 --dir "$PWD.dir" --spares 1 -- "${writer[@]}"
expect_code 2 "a resume with spares"

cp -p series.1 "$room/series.1" && echo "a note" >>series.1
undoing -- "${writer[@]}"
expect_code 66 "a foreign change"
expect_text "$err" "series.1 has another size.*No file was touched" "a foreign change"
expect_text series.0 "step 19 " "a refused resume runs no setup"
cp -p "$room/series.1" series.1

EVENTS=kill@setup,kill@restored, undoing -- "${writer[@]}"
expect_restarts 2 "kills in the repeated setup"
expect_same plain "a stop, and kills in the repeated setup"

# What a wrapper prints appears once, before and after the program's output, also without a last newline.
enter wrapped
EVENTS=kill@20, undoing --undo-files -- sh -c 'is_first() { [ "${OMPI_COMM_WORLD_RANK-$PMI_RANK}" = 0 ]; }
    ! is_first || echo before; "$@" || exit; ! is_first || printf after' wrapper "${writer[@]}"
expect_restarts 1 "a wrapper"
cmp "$PWD.out" <(echo before && cat "$room/plain.out" && printf after) || fail "a wrapper's output"

# The upgrade step: a program that the journal refuses runs without it, and its run stays so.
enter without
undoing -- "${writer[@]}" early
expect_code 3 "a file that is opened before MPI_Init"
expect_text "$err" "with --no-undo-files" "a file that is opened before MPI_Init"
EVENTS=stop@20, undoing --no-undo-files -- "${writer[@]}" early
expect_code 85 "--no-undo-files"
undoing -- "${writer[@]}" early
expect_code 0 "a run that began without a journal"

# The upgrade step for a program that also has restart files: nothing takes back what it has written.
enter own
EVENTS=stop@20, undoing --own-restart -- "${writer[@]}"
expect_code 85 "--own-restart"
echo "a note" >>appended.0
undoing -- "${writer[@]}"
expect_code 0 "a run that began with --own-restart"
expect_text appended.0 "^a note$" "a run that began with --own-restart"

# The journal saves and rolls back what a repeated setup writes, which takes long on a slow disk.
enter slow
EVENTS=stop@20, undoing -- "${writer[@]}"
begin_gated '*after.0' "$cairn" run --quiet -n 2 --dir "$PWD.dir" --interval 0 -- "${writer[@]}"
until_true 30 test -x "$room/gate" || fail "the rollback does not open the file"
nap 2.1 # a rank that takes this long to its first safe point gets a warning
open_gate
finish
expect_code 0 "a slow rollback"
expect_no_text "$err" "warning" "a slow rollback"

enter long
EVENTS=stop@20, undoing -- "${writer[@]}"
LEAP_AT='*/journal/undo-2-*' LD_PRELOAD=$tools/preload_leap.so \
    run "$cairn" run -n 2 --dir "$PWD.dir" -- "${writer[@]}"
expect_code 0 "a long rollback"
expect_text "$err" "rolling back files: [0-9]+%" "a long rollback"
report
