#!/usr/bin/env bash
# A purge of old files while a job script is stopped is never silent
# (docs/reference/administrators.md).
in_memory=yes
. "$(dirname "$0")/../common.sh"

mkdir "$room/case" && cd "$room/case" || exit
cat >job.sh <<'JOB'
#!/bin/bash
mkdir -p results/early
echo 1 | tee results/early/part summary young >kept
touch -d '40 days ago' results/early/part summary
touch -d '20 days ago' kept
echo waits
until [ -e ../go ]; do sleep 0.05; done
echo 2 >>summary
JOB
chmod +x job.sh
begin "$cairn" run --script --dir D -- ./job.sh
until_true 30 grep -q waits "$out" || give_up "the script does not run"
kill -TERM "$pid"
finish
expect_code 85 "a stop"
touch ../go

echo "- a purge of the records in DIR is refused"
mv D/run.json ..
run "$cairn" run --script --dir D -- ./job.sh
expect_code 66 "without run.json"
mv ../run.json D

echo "- a purge by modification time takes finished output, and the copies of libraries"
find . -type f -mtime +30 -delete
rm young
run "$cairn" resume D
expect_code 0 "after the purge"
expect_text "$err" 'warning: the output file results/early/part is gone' "a file in the job's directory"
expect_text "$err" 'warning: the output file summary is gone' "a file that the job appends to"
expect_text "$err" 'warning: the output file young is gone' "what the user has removed"
expect_no_text "$err" kept "what is there"
report
