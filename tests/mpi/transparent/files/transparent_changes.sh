#!/usr/bin/env bash
# A repeated `cairn run` does not resume a run whose input files have changed, and its advice works.
# shellcheck disable=SC2016 # the jobs are scripts
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../../script/common.sh"
python=/usr/bin/python3
[ -x "$python" ] || skip "there is no Python"

# refuses COUNT PATTERN: the command is refused, and names so many files.
refuses() {
    run_transparent "${command[@]}"
    expect_code 2 "$2"
    expect_text "$err" "^cairn: run: the $2" "a refusal"
    [ "$(grep -c '^cairn: run: the ' "$err")" = "$1" ] || fail "$2: not $1 files are named"
    expect_text "$err" "add --start-over; .* resume $dir\$" "$2"
}

# refuses_edit FILE [NAME]: then puts the old contents back, with a new inode and time.
refuses_edit() {
    cp "$work/$1" "$room/saved"
    printf X | dd of="$work/$1" conv=notrunc status=none
    refuses 1 "input file ${2:-$1} has changed"
    mv "$room/saved" "$work/$1"
}

# Runs the command that the last refusal has named.
paste_advice() {
    run "${as_user[@]}" "PATH=${cairn%/*}:$PATH" sh -c "$(sed -n 's/.*to continue that run: //p' "$err")"
}

# let_exit STATUS
let_exit() {
    truncate -s "$1" "$room/state/$1" && ln -sfn "$room/state/$1" "$work/go"
}

contents() {
    find "$work" -type f ! -path "$dir/log/*" ! -path "$dir/status/*" ! -name 'lock*' -exec cksum {} + | sort
}

echo "- what a job reads is noted, on all ranks, and survives SIGKILL"
work=$room/state/work
dir=$work/run
as_user=("${ordinary[@]}" env -C "$work" -u PYTHONDONTWRITEBYTECODE "HOME=$room/home" "TEST_OWNER=$room"
    "LD_LIBRARY_PATH=$work/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}")
long=$(printf 'long%.0s' {1..30})
plain=(of-rank-1 absolute read-write "$long/$long/$long" stdio reopened sub/at after-child sub/moved parent)
mkdir -p "$work"/{sub,lib,"$long/$long"}
for file in "${plain[@]}" of-rank-0 'odd name #%41' state consumed updated log unread named ../{outside,linked,kept}; do
    echo 1 >"$work/$file"
done
ln -s ../linked "$work/link-out" && ln -s ../kept "$work/link-state"
cp "$top/tests/mpi/transparent/files/reader.py" "$work/model.py"
echo 'FACTOR = 1' >"$work/helper.py"
printf '#!/bin/sh\n' >"$work/sub/tool" && chmod +x "$work/sub/tool"
cp "$(ldd "$cairn" | sed -n 's/.*libxxhash.* => \([^ ]*\).*/\1/p')" "$work/lib/libplugin.so"
truncate -s 2M "$work/large"
truncate -s 300M "$work/huge"
give "$room/state"
"${as_user[@]}" "$python" -c 'import helper'
[ -d "$work/__pycache__" ] || fail "Python has not compiled the module"
command=(-n 2 --interval off -- "$python" model.py --table=named huge)
"${as_user[@]}" "$cairn" run --transparent --dir "$dir" "${command[@]}" >/dev/null 2>>"$work/log" </dev/null &
pid=$! show=$work/log
started+=("$pid")
await_text "$work/log" '^ready' 2
take_snapshot
touch "$work/../write"
await_text "$work/log" '^written'
kill_job
rm "$work/../write"
for file in "${plain[@]}" model.py helper.py named sub/tool lib/libplugin.so; do
    refuses_edit "$file"
done
give "$work/read-write"
refuses_edit 'odd name #%41'
refuses_edit ../linked link-out
refuses_edit ../outside "$room/state/outside"
chmod +x "$work/sub/tool"

echo "- a refusal touches nothing"
mv "$work"/{large,named} "$room"
before=$(contents)
refuses 2 'input file named is gone'
[ "$(contents)" = "$before" ] || fail "a refusal has changed a file"
mv "$room"/{large,named} "$work"

echo "- a copy by tar has the same inputs; a huge file is judged by its size and time"
mkdir "$room/copy" && tar -C "$room/state" --exclude='*.sock' -cS . | tar -C "$room/copy" -x
copy=$room/copy/work
echo 2 >"$copy/stdio"
run "${ordinary[@]}" env -C "$copy" "$cairn" run --transparent --dir run "${command[@]}"
expect_code 2 "a copy"
[ "$(grep 'input file' "$err")" = 'cairn: run: the input file stdio has changed' ] || fail "a copy: other files are named"
touch "$copy/huge"
run "${ordinary[@]}" env -C "$copy" "$cairn" run --transparent --dir run "${command[@]}"
expect_text "$err" 'input file huge may have changed .*too large' "a huge file"
rm -r "$room/copy"

echo "- the same contents are no change, nor are the job's own files, its log, or what it has not read"
echo 2 >"$work/unread"
touch "$work/large"
begin_transparent "${command[@]}"
await_text "$err" 'restarted from snapshot'
take_snapshot
expect_text "$err" 'resuming the unfinished run' "the same contents"
expect_no_text "$err" 'warning' "the same contents"

echo "- an edit while the job runs counts, and the job is not stopped for a command that is refused"
sed -i 's/^RATE = 1/RATE = 500/' "$work/model.py"
running_pid=$pid
run "${as_user[@]}" "$cairn" run --transparent --dir "$dir" --take-over "$patience" "${command[@]}"
expect_code 2 "--take-over"
expect_text "$err" 'model.py has changed' "--take-over"
still_lives "$running_pid" || fail "a refused command has stopped the run"
stop_by TERM
refuses 1 'input file model.py has changed'
cp -a "$work/read-write" "$room/saved" && rm "$work/read-write" && mv "$room/saved" "$work/read-write"

echo "- only --force reads on in a large open file that has changed"
let_exit 3
printf X | dd of="$work/large" conv=notrunc status=none
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 66 "a large open file"
expect_text "$err" 'large has changed since the snapshot.* with --force' "a large open file"
run_transparent --force --quiet "${command[@]}"
expect_code 3 "--force"
expect_text "$err" 'warning: the input file model.py has changed' "--force"
expect_text "$err" 'warning: .*large, which the program has open, has changed; as --force demands' "--force"
expect_no_text "$err" 'resuming' "--quiet"
truncate -s 0 "$work/large" && truncate -s 2M "$work/large"

echo "- a requeue continues with a warning; the program's own failure changes nothing"
SLURM_JOB_ID=1 SLURM_RESTART_COUNT=1 run_transparent "${command[@]}"
expect_code 3 "a requeue"
expect_text "$err" 'warning: the input file model.py has changed' "a requeue"
refuses 1 'input file model.py has changed'
let_exit 0
paste_advice
expect_code 0 "cairn resume"
expect_text "$err" 'warning: the input file model.py has changed' "cairn resume"
expect_text "$out" '^rate 1 1$' "cairn resume"

echo "- a job script and its step: a resume says so, and an edited script goes on as it was"
fresh
job=$work/job.sh dir=$room/state/run
echo 1 | tee "$work"/{first,second,third,fourth,later,own} >/dev/null
if ! cc -static -include fcntl.h -x c -o "$work/static" - \
    <<<'int main(void) { return open("fourth", 0) < 0; }' 2>/dev/null; then
    left_out "a static program: none can be linked"
    printf '#!/bin/sh\ncat fourth\n' >"$work/static" && chmod +x "$work/static"
fi
write_job <<'END'
mpirun -n 2 cat first </dev/null >/dev/null
./static
read -r line
echo "ready $line $(<own)"
until [ -e continue ]; do sleep 0.05; done
echo 2 >own
echo "later $(<"$PWD/later")"
until [ -e go ]; do sleep 0.05; done
echo "the old end"
END
give "$work"
input=$work/second
command=(--script --interval off -- ./job.sh)
begin_transparent "${command[@]}"
await_text "$out" '^ready 1'
stop_by TERM
refuses_edit first
refuses_edit fourth
refuses_edit static
echo 2 >"$input"
refuses 1 'standard input second has changed'
if "${ordinary[@]}" unshare --user --map-current-user --mount true 2>/dev/null; then
    mv "$work" "$work.moved" && work+=.moved job=$work/job.sh
    as_user=("${ordinary[@]}" env -C "$work" "HOME=$room/home" "TEST_OWNER=$room")
else
    left_out "a moved run: the user can make no namespace"
fi
input=$work/third
touch "$work/continue"
begin_transparent "${command[@]}"
await_text "$out" '^later 1'
expect_text "$err" 'resuming the unfinished run' "a script without a terminal"
stop_by TERM
refuses_edit later
sed 's/the old end/a new end/; 2i # a comment' "$job" >"$room/saved" && cat "$room/saved" >"$job"
refuses 1 'input file job.sh has changed'
cp -a "$dir" "$room/stopped"
let_exit 0
paste_advice
expect_code 0 "an edited script"
expect_text "$out" '^the old end$' "an edited script"
expect_text "$err" 'warning: .*job.sh, which the program has open, has changed' "an edited script"
expect_text "$err" 'warning: the standard input second has changed' "an edited script"

echo "- --start-over; without a snapshot nothing is refused"
rm -r "$dir" && mv "$room/stopped" "$dir"
command=(-n 1 --interval off -- sh -c 'cat first; exit 3')
run_transparent --start-over "${command[@]}"
expect_code 3 "--start-over"
expect_text "$err" 'warning: the files of the discarded run stay' "--start-over"
echo 2 >"$work/first"
run_transparent "${command[@]}"
expect_code 3 "no snapshot"
expect_text "$out" '^2$' "no snapshot"
expect_no_text "$err" 'input file' "no snapshot"

echo "- a file that the job has rewritten counts as the job has left it"
fresh
input=/dev/null
printf 'K=3\nN=0\n' >"$work/case" && give "$work/case"
command=(-n 1 --interval off -- sh -c 'sed -i s/N=0/N=1/ case; . ./case; echo ready; until [ -e go ]; do sleep 0.1; done')
begin_transparent "${command[@]}"
await_text "$out" ready
stop_by TERM
refuses_edit case
touch "$work/go"
run_transparent "${command[@]}"
expect_code 0 "a rewritten file that is as it was left"

echo "- an open file comes back if something else removes it before a stop, as make does"
fresh
command=(-n 2 --interval off -- bash -c 'await() { until [ -e "$1" ]; do sleep 0.05; done; }
    if [ "$OMPI_COMM_WORLD_RANK" = 1 ]; then await made; rm of-other-rank; echo ready; await go; exit; fi
    exec 3>target 4>own 5>of-other-rank; rm own; echo one >&3; : >made
    await more; echo two >&3; echo more; await go; echo three >&3')
begin_transparent "${command[@]}"
await_text "$out" ready
rm "$work/target" && stop_by TERM
[ ! -e "$work/target" ] || fail "make would take the target for complete"
echo mine >"$work/target"
run_transparent "${command[@]}"
expect_code 66 "a name that is taken"
expect_text "$err" 'target, which the program is writing, .* Move that file away' "a name that is taken"
expect_lines "$work/target" "a name that is taken" mine
rm "$work/target" && touch "$work/more"
begin_transparent "${command[@]}"
await_text "$out" more
await "the warning" grep -q 'warning: .*target, which the program is writing, was removed' "$err"
kill_job
begin_transparent "${command[@]}"
await "the next rollback" grep -q 'which the program is writing' "$err"
take_snapshot
rm "$work/target" && stop_by TERM
touch "$work/go"
run_transparent "${command[@]}"
expect_code 0 "a removed target"
expect_lines "$work/target" "a removed target" one two three
[ ! -e "$work/own" ] && [ ! -e "$work/of-other-rank" ] || fail "a file that the job has removed is back"

echo "- a closed file cannot come back, so it is named"
fresh
command=(-n 1 --interval off -- sh -c 'echo one >>target; mkdir old; echo one | tee own old/moved; rm own; mv old new
    mkdir old; echo ready; until [ -e go ]; do sleep 0.05; done')
begin_transparent "${command[@]}"
await_text "$out" ready
rm "$work/target" && stop_by TERM
touch "$work/go"
refuses 1 'output file target is gone'

echo "- a directory that is removed while it is in use stays removed"
fresh
command=(-n 1 --interval off -- bash -c 'top=$PWD; mkdir open current; exec 3<open; cd current; rmdir ../open ../current
    echo ready; until [ -e "$top/go" ]; do sleep 0.05; done; mkdir here /dev/fd/3/here 2>&1; : >../beside')
begin_transparent "${command[@]}"
await_text "$out" ready
take_snapshot
stop_by TERM
touch "$work/go"
run_transparent "${command[@]}"
expect_code 0 "removed directories"
has_lines "$out" 'here.*No such file' 2 || fail "a removed directory has taken a new name"
[ -e "$work/beside" ] || fail "a removed directory has another parent"

report
