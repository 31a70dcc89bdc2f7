#!/usr/bin/env bash
# A run with named state knows its standard input, its program and the files that its command names.
# A finished run is not replaced in silence.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir
cp "$tools/layer_signals" "$room/program"
job=("$room/program" never finalize "$room")
echo "density 1" >"$room/one"
echo "density 2" >"$room/two"

# As `run` and `begin`, which give no input: with FILE OPTION..., begin_with FILE OPTION...
# shellcheck disable=SC2016 # for the inner shell
with() {
    run bash -c 'exec "${@:2}" <"$1"' - "$1" "$cairn" run --dir "$dir" -n 1 --interval off "${@:2}" -- "${job[@]}"
}

# shellcheck disable=SC2016 # for the inner shell
begin_with() {
    rm -f "$room"/{hold,go}
    begin bash -c 'exec "${@:2}" <"$1"' - "$1" "$cairn" run --dir "$dir" -n 1 --interval off --grace "$patience" \
        "${@:2}" -- "${job[@]}"
    until_true 30 grep -q '^computing$' "$err" || give_up "it does not run"
}

echo "- other input is refused, and nothing is changed"
begin_with "$room/one"
stop_by TERM "the first launch"
touch "$room"/{hold,go}
cp "$dir/run.json" "$room/run.json"
for input in "$room/two" /dev/null; do
    with "$input"
    expect_code 2 "input $input"
    expect_text "$err" 'standard input.*--start-over.*--other-input' "input $input"
    cmp -s "$dir/run.json" "$room/run.json" || fail "input $input: run.json has changed"
done

echo "- the same input from another file resumes; a changed program gives a warning, once"
cp "$room/one" "$room/copy"
echo >>"$room/program"
begin_with "$room/copy"
expect_text "$err" 'restarted from snapshot' "the same input"
expect_text "$err" 'warning: .*/program has been rebuilt' "a changed program"

echo "- the input file is overwritten while the job runs, and then a rank fails"
cat "$room/two" >"$room/copy"
must_kill "$(ranks_of "$pid")"
finish
expect_code 2 "an overwritten input file"
expect_text "$err" 'not restarted, since the input file has changed' "an overwritten input file"

echo "- --other-input"
begin_with "$room/two" --other-input
expect_text "$err" 'restarted from snapshot' "--other-input"
expect_no_text "$err" 'rebuilt' "the program has not changed again"
stop_by TERM "--other-input"

# The record names the build that `cairn --version` names.
expect_this_build() {
    local named
    named=$(tr -d '\n' <"$dir/run.json" | sed -E 's/.*"cairn": "([^"]*)", *"commit": "([^"]*)".*/cairn \1 (commit \2)/')
    [ "$named" = "$("$cairn" --version)" ] || fail "$1: run.json names another build: $named"
}
expect_this_build "cairn run"

echo "- a run.json of a newer version is refused; one of an earlier version, without checksums, resumes"
cp "$dir/run.json" "$room/run.json"
sed -i 's/"format": 1/"format": 2/' "$dir/run.json"
cp "$dir/run.json" "$room/newer.json"
with "$room/two" --start-over
expect_code 66 "a newer run.json"
expect_text "$err" 'run.json.*newer' "a newer run.json"
expect_no_text "$err" 'damaged|restore an intact copy' "a newer run.json"
cmp -s "$dir/run.json" "$room/newer.json" || fail "a newer run.json has changed"
tr -d '\n' <"$room/run.json" |
    sed -E 's/, *"(input|program|cairn|commit)": "[^"]+"//g; s/"checksum": "[0-9a-f]+",//' >"$dir/run.json"
touch "$room"/{hold,go}
with "$room/one"
expect_code 0 "an earlier run.json"
expect_text "$err" 'restarted from snapshot' "an earlier run.json"

echo "- a start after a finished run says so, and keeps its last snapshot"
last=$(committed "$dir")
with "$room/one" --unless-done 0
expect_text "$err" 'not started again' "--unless-done"
begin_with "$room/two" --keep 1 --unless-done 0 --quiet
expect_text "$err" "was finished; a new run starts from the beginning. Snapshot $((10#$last)) is kept" "a second run"
stop_by TERM "a second run"
begin_with "$room/two" --keep 1
stop_by TERM "a second run, resumed"
kept=("$dir"/snapshots/*/snapshot.h5)
[[ ${#kept[@]} = 2 && ${kept[0]} = */$last/* ]] || fail "not the finished run's snapshot and one more: ${kept[*]}"

echo "- --from-finished"
touch "$room"/{hold,go}
with "$room/one" --start-over --from-finished
expect_code 0 "--from-finished"
expect_text "$err" "restarted from snapshot $((10#$last)) " "--from-finished"

echo "- the same under a plain mpirun"
CAIRN_DIR=$dir OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 run mpirun "${raw[@]}" -n 1 "${job[@]}"
expect_code 0 "a plain mpirun"
expect_this_build "a plain mpirun"
expect_text "$err" 'was finished; a new run starts from the beginning' "a plain mpirun"
expect_text "$dir/run.json" "\"previous\": $((10#$last))\$" "a plain mpirun"

rm -r "$dir"
with /dev/null --from-finished
expect_code 66 "--from-finished without a finished run"

echo "- a file that the command names is an input, unless it changes while the job runs"
echo 1 | tee "$room"/{parameters,result} >/dev/null
job=(env IN="$room/parameters" OUT="$room/result" "${job[@]}")
begin_with "$room/one"
echo 2 >"$room/result"
stop_by TERM "named files"
echo 2 >"$room/parameters"
with "$room/one"
expect_code 2 "an edited argument"
expect_text "$err" 'the input file .*/parameters has changed' "an edited argument"
echo 1 >"$room/parameters"
begin_with "$room/one"
expect_text "$err" 'warning: the argument .*/result has changed, perhaps through the job' "the job's own file"
expect_no_text "$err" 'input file' "the same contents"
stop_by TERM "the job's own file"

echo "- the advice of a refusal works, also for standard input"
echo 2 >"$room/parameters"
echo "density 3" >"$room/one"
with "$room/one"
expect_code 2 "edited input"
expect_text "$err" 'the standard input .*/one has changed' "edited input"
touch "$room"/{hold,go}
PATH=${cairn%/*}:$PATH run sh -c "$(sed -n 's/.*to continue that run: //p' "$err")"
expect_code 0 "cairn resume"
expect_text "$err" 'warning: the input file .*/parameters has changed' "cairn resume"
expect_text "$err" 'restarted from snapshot' "cairn resume"
report
