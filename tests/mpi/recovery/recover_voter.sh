#!/usr/bin/env bash
# timeout: 300
# The only process that votes is killed, and the last spare stands in for it and leads. The first
# spare, which is to carry the process, can learn so from the stand-in alone. Whether it has heard of
# the view before the stand-in follows it is a race, so several jobs run at once.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
echo "7 seven" >"$room/input"

for round in 1 2 3; do
    for job in "$room/$round"-{1,2,3,4}; do
        mkdir "$job"
        TMPDIR=$job timeout "$patience" "$cairn" run --quiet -n 2 --spares 2 --interval 0 --dir "$job/dir" -- \
            "$tools/layer_input" "$job" <"$room/input" >"$job/out" 2>"$job/err" &
        started+=($!)
    done
    wait "${started[@]}"
    started=()
    for job in "$room/$round"-*; do
        show=$job/err
        expect_text "$job/out" '^seven 1400$' "job ${job##*/}"
        expect_text "$job/err" '^cairn: rank 0 recovered in place' "job ${job##*/}"
    done
done
report
