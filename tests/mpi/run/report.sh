#!/usr/bin/env bash
# `cairn report` has the cause of a failure, and none of the user's data: each place that holds such
# data gets a marker that begins with "Private". It works on a running, failed, damaged or huge DIR,
# changes nothing there, and says why it cannot write its file.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
[ -x "$build/libexec/cairn/cairn-companion" ] || skip "this build cannot run job scripts"
mkdir "$room/work" && cd "$room/work" || exit 1
dir="cairn-job.sh"
file=$room/report.txt

# make_report WHAT ARG...: the report is in $file, and its list of contents in $room/contents.
make_report() {
    "$cairn" report --force -o "$file" "${@:2}" >"$room/contents" 2>&1
    code=$? show=$room/contents
    expect_code 0 "$1"
    show=$file
    ! grep Private "$file" || fail "$1: the report has the user's data"
    expect_text "$file" '^==== end of the report' "$1"
}

cat >job.sh <<'SCRIPT'
#!/bin/bash
# PrivateText
read -r line
memory=Private$(echo Memory)
echo PrivateOutput "$line"
echo PrivateError >&2
: >waiting
until [ -e proceed ]; do sleep 0.05; done
mpirun -n 1 -x password=PrivateExport ./crash -pPrivateOption PrivateArgument
SCRIPT
cat >crash <<'SCRIPT'
#!/bin/bash
echo PrivateStepOutput
echo PrivateStepError >&2
echo "$0: error while loading shared libraries: libabsent.so" >&2
kill -SEGV $$
SCRIPT
chmod +x job.sh crash

echo "- a job script that is running, and then has failed"
SECRET=PrivateVariable PYTHONPATH=/PrivatePath CAIRN_TOKEN=PrivateToken CAIRN_KEEP=3 \
    "$cairn" ./job.sh --key PrivateKey <<<PrivateInput >"$room/out" 2>"$room/err" &
pid=$! show=$room/err
started+=("$pid")
until_true 20 test -e waiting || give_up "the script has not begun"
make_report "running, without DIR"
expect_text "$file" "^$dir: running" "running"
expect_text "$file" 'cairn-beat .* phase running' "the heartbeats"
: >proceed
finish
expect_code 139 "the script"
for marker in Text Input Output Error Export Argument StepError Variable Path Key; do
    grep -rq "Private$marker" "$dir" job.sh || fail "the marker Private$marker was not planted"
done
has_committed "$dir" || fail "there is no image of the script's memory"
echo Private >"$dir/PrivateName"
find "$dir" -printf '%p %s %T@ %C@\n' >"$room/before"
make_report "failed" "$dir"
find "$dir" -printf '%p %s %T@ %C@\n' | cmp - "$room/before" || fail "the report has changed DIR"
for wanted in "$("$cairn" --version | tr '()' '..')" "^kernel: $(uname -r | tr + .)" '^Max open files' \
    '^setting: CAIRN_KEEP=3' 'the command ended with exit status 139' '^step 1: failed with exit status 139' \
    'mpirun -n 1 -x password=\.\.\. \./crash \[2 words left out\]' '^cairn: run: rank 0 crashed \(signal 11' \
    '"event":"failure"' '^the run resumes from snapshot' ' snapshots/[0-9]+/snapshot.h5$'; do
    expect_text "$file" "$wanted" "failed"
done
[ "$(grep -c '^error while loading shared libraries: libabsent' "$file")" = 2 ] ||
    fail "the loader's message is not shown for the script and for its step"
for wanted in '^  step 1: record and options' '^Left out:' 'CAIRN_LOG=all' "^Wrote $file"; do
    expect_text "$room/contents" "$wanted" "the list of contents"
done

echo "- a program whose standard error is in the launcher's log"
CAIRN_LOG=all run "$cairn" run --dir plain -n 1 --restarts 0 --mpirun-args '-x A=PrivateA' \
    --resume-with PrivateResume -- bash -c 'echo PrivateError >&2; exit 9' PrivateArgument
expect_text plain/log/mpirun.log '^PrivateError' "the marker"
rule=$(printf -- '-%.0s' {1..74})
printf '%s\n' "$rule" PrivateTable "$rule" "$rule" 'mpirun noticed the cause' "$rule" \
    'PrivateHalfcairn: run: stopped. To resume: cairn ./a PrivateArgument' \
    'cairn: run: to go on from it: cairn run -n 2 --dir plain -- heat PrivateArgument' \
    'cairn: run: /runs/L=4,T=300/out is kept, with KEY=PrivateValue' \
    'cairn: run: --export=ALL,KEY=PrivateValue is refused' >>plain/log/mpirun.log
make_report "plain" plain
for wanted in 'exit status 9' '^option: --mpirun-args -x A=\.\.\.$' '^\| mpirun noticed the cause' \
    '^cairn: run: stopped' 'is refused$' "left out: the program's standard error" \
    ' /runs/L=4,T=300/out is kept' 'Z [^ ]+ supervisor launch: '; do
    expect_text "$file" "$wanted" "plain"
done

echo "- damage, a long log, a thousand steps, and the debug logs of two hosts"
part=$(echo "$dir/snapshots/$(committed "$dir")"/process-*.h5)
truncate -s 5000 "$part"
truncate -s -30 "$dir/run.json" "$dir/log/events.jsonl" "$dir/invocation.json"
{
    seq -f 'cairn: note %g' 20000
    printf 'cairn: warning: in the middle \033[2J \377\n'
    seq -f 'cairn: note %g' 20001 40000
} >>"$dir/log/mpirun.log"
mkdir -p "$dir/log/debug" "$dir"/steps/00{1000..1999}
printf '2026-03-02T09:14:0%d.000000Z a rank0 snapshot: line %d\n' 1 1 3 3 >"$dir/log/debug/a.1.log"
printf '2026-03-02T09:14:0%d.000000Z b rank1 failure: line %d\n' 2 2 >"$dir/log/debug/b.2.log.old"
make_report "damaged" "$dir"
for wanted in '^\[.*run\.json' "no: .*${part##*/}" 'crashed \(signal 11|^step 1: failed' '^cairn: note 1$' \
    '^cairn: note 40000$' '^cairn: warning: in the middle \?\[2J \?$' '^\[[0-9]+ lines cut\]' \
    'only 8 of its 1001 steps' '^==== step 1: events'; do
    expect_text "$file" "$wanted" "damaged"
done
[ "$(sed -n 's/^2026-03-02.* line //p' "$file" | xargs)" = "1 2 3" ] || fail "the debug log is not in order"
expect_text "$room/contents" '\(cut\)' "the list of contents"
expect_no_text "$room/contents" 'no debug log' "the list of contents"
[ "$(stat -c %s "$file")" -lt 200000 ] || fail "the report has $(stat -c %s "$file") bytes"

echo "- an array of \`cairn sbatch\` whose task has not got as far as a run"
mkdir -p array/batch array/7/{batch,log}
printf '%s\n' format=1 token=PrivateToken job=12 array=1 >array/batch/queued
printf '%s\n' format=1 token=PrivateToken script=PrivateText argument=PrivateArgument variable=A=PrivateVariable \
    sbatch=--export=a=PrivateExport sbatch=--nodes=4 'header=#SBATCH -t 10 --comment PrivateComment' \
    option=base-grace=60 >array/7/batch/submission
printf '%s\n' format=1 token=PrivateToken job=12_7 idle=3 >array/7/batch/state
echo '2026-03-02T09:14:07Z cairn: job 12_7: no progress' >array/7/log/slurm.log
chmod -R go-w array
make_report "array" array
for wanted in '^task 7: not finished' '--export=\.\.\. --nodes=4' '^#SBATCH -t 10' '^state: idle 3' \
    '^option: --base-grace 60' 'job 12_7: no progress'; do
    expect_text "$file" "$wanted" "array"
done

echo "- errors"
# refuses STATUS PATTERN ARG...
refuses() {
    "$cairn" report "${@:3}" >"$room/out" 2>"$room/err"
    code=$? show=$room/err
    expect_code "$1" "report ${*:3}"
    expect_text "$room/err" "$2" "report ${*:3}"
}
refuses 1 'absent: No such file' absent
refuses 1 'not the directory of a run' "$room/tmp"
refuses 73 'absent/report: No such file' -o absent/report plain
refuses 73 'No space left' --force -o /dev/full plain
echo mine >cairn-report.txt
refuses 73 'cairn-report.txt: the file exists' plain
[ "$(<cairn-report.txt)" = mine ] || fail "an existing file was changed"
(ulimit -f 1 && exec "$cairn" report -o half plain) 2>"$room/err" && fail "a file that is cut short: exit status 0"
[ ! -e half ] || fail "half a report is left"
"$cairn" report -o - plain >"$file"
expect_text "$file" '^==== end of the report' "standard output"
cd plain && refuses 2 'would be written into DIR' .
report
