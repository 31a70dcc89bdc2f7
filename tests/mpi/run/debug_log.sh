#!/usr/bin/env bash
# The debug log explains a killed transparent run: the snapshot, the loss, the choice of a snapshot
# and the rollback of each file. It obeys its topics, begins at a resume, and is off by default.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"
[ -x "$build/libexec/cairn/cairn-companion" ] || skip "this build has no --transparent"
dir=$room/dir log=$room/log
mkdir "$room/files" && cd "$room/files" || exit 1

# The job changes its files once $room/change exists, and ends once $room/end does.
cat >"$room/job" <<JOB
echo before >data; echo a >moved; echo b >deleted
until [ -e $room/change ]; do sleep 0.05; done
echo after >>data; echo new >created; mv moved renamed; rm deleted
until [ -e $room/end ]; do sleep 0.05; done
JOB
job=(--transparent -n 1 --interval off --dir "$dir" -- bash "$room/job" secret-argument)

read_log() {
    sort "$dir"/log/debug/* >"$log"
    show=$log
}

logged() {
    grep -qE -- "$1" "$dir"/log/debug/*
}

echo "- an unknown topic"
CAIRN_LOG=restore,jurnal run "$cairn" run "${job[@]}"
expect_code 2 "an unknown topic"
expect_text "$err" "CAIRN_LOG: no topic 'jurnal'; the topics are snapshot, restore, journal, .*all" "an unknown topic"
[ ! -e "$dir" ] || fail "an unknown topic: DIR was made"

echo "- a run that never gets its DIR prints its lines"
run "$cairn" -v --dir "$dir" -n 1 -- ./missing
expect_text "$err" " supervisor launch: cairn run ends with exit status 2" "no DIR"

echo "- off: no file"
begin "$cairn" run "${job[@]}"
until_true 30 test -e deleted || give_up "the job has not begun"
kill -USR2 "$pid"
finish
expect_code 85 "the stop"
[ ! -e "$dir/log/debug" ] || fail "off: there is a log"

echo "- a resume switches two topics on"
CAIRN_LOG=restore,journal begin "$cairn" resume "$dir"
until_true 30 logged "programs are restored" || give_up "two topics: nothing is restored"
kill -USR2 "$pid"
finish
read_log
[ "$(cut -d ' ' -f 4 "$log" | sort -u | xargs)" = "journal: restore:" ] || fail "two topics: there are others"

echo "- -v explains a failure"
begin "$cairn" resume "$dir" -v --mpirun-args "-x KEY=secret-value"
until_true 30 logged "restored from snapshot 2" || give_up "-v: nothing is restored"
run "$cairn" snapshot "$dir"
expect_code 0 "the snapshot"
: >"$room/change"
until_true 30 test ! -e deleted || give_up "the job has not changed its files"
must_kill "$(rank_pid "$dir" 0)"
until_true 30 logged "restored from snapshot 3" || give_up "-v: the job is not restarted"
: >"$room/end"
finish
expect_code 0 "the killed run"
[ "$(xargs <data)" = "before after" ] || fail "the job's file is wrong"
read_log
cp "$log" "$room/rest"
while read -r line; do # in this order
    expect_text "$room/rest" "$line" "the story"
    sed -Ei "0,\\#$line#d" "$room/rest"
done <<'LINES'
supervisor launch: cairn resume begins
supervisor launch: its command is: mpirun .* -x KEY=\.\.\.
rank0 snapshot: snapshot 3 begins: the supervisor has requested it
rank0 snapshot: snapshot 3 is committed in DIR
supervisor failure: launch 2 has failed: rank 0 was killed
supervisor launch: the verdict on launch 2 is 'failed, and a restart may help'
rank0 restore: snapshot 3 is chosen
rank0 journal: files roll back to snapshot 3
rank0 journal: /.*/files/data: truncating it from 13 to 7 bytes
rank0 journal: the rollback is complete
supervisor launch: cairn resume ends with exit status 0
LINES
expect_text "$log" "/files/created: removing it" "a new file"
expect_text "$log" "/files/moved: renaming it back from /.*/files/renamed" "a renamed file"
expect_text "$log" "/files/deleted: (restoring it|creating it anew)" "a removed file"
expect_text "$log" "restore: process 0 has the descriptor [0-9]+ again: file /.*/job," "a descriptor"
expect_no_text "$log" "secret" "values and arguments"
! grep -vE '^[0-9-]{10}T[0-9:]{8}\.[0-9]{6}Z [^ ]+ (supervisor|rank0) [a-z]+: .' "$log" || fail "the form of a line"

echo "- a batch job that inherits no variable has the topics of its submission"
rm -r "$dir"
export XDG_STATE_HOME=$room/state
JOB=1 CAIRN_LOG=jurnal run "$cairn" sbatch --cairn-dir="$dir" --wrap true
expect_code 2 "sbatch with an unknown topic"
JOB=1 run "$cairn" sbatch --cairn-verbose --cairn-dir="$dir" --wrap true
expect_code 0 "sbatch"
SLURM_JOB_ID=1 run bash "$queue/1"
expect_code 0 "the batch job"
read_log
expect_text "$log" " batch-job batch: job 1 has begun" "the batch job"
expect_text "$log" " rank0 restore: the job starts from the beginning" "the batch job"
expect_no_text "$dir/batch/submission" verbose "an option that an earlier release refuses"
report
