#!/usr/bin/env bash
# Another job appends to the same files and works in the same directories. A rollback takes nothing
# of it away, and the job's own lines are there once.
readme_form=yes
# shellcheck source=tests/mpi/script/neighbours.bash
. "$(dirname "$0")/neighbours.bash"

shares_lines() {
    begin_case "$1"
    write_job <<'EOF'
exec 3>>open.txt
echo "before the snapshot" >&3
gate snapshot
mkdir results || exit 1
echo own >results/own
echo first >>summary.txt
echo same >>summary.txt
echo "through a descriptor" >&3
gate middle
echo second | cat >>summary.txt
seq 300000 | dd of=large.txt bs=4M iflag=fullblock oflag=append conv=notrunc status=none
if [ -e "$gates/end" ]; then printf 'half\nwhole\n' | cat; else echo half; fi >>summary.txt
gate end
echo same >>summary.txt
EOF
    begin_transparent --script --interval off -- "$job"
    await_text "$out" 'at snapshot' && take_snapshot
    pass snapshot
    await_text "$out" 'at middle'
    other summary.txt same && other open.txt other && other results/other other
    pass middle
    await_text "$out" 'at end' && kill_job
    other summary.txt same && other summary.txt other && other large.txt other

    # This snapshot is taken while the second half of the lines is in the files already.
    rm "$gates/middle"
    : >"$out"
    "${as_user[@]}" "$cairn" resume "$dir" >"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
    await_step 0 2
    await "the repeated file" test -e "$work/results/own"
    take_snapshot
    expect_no_text "$err" "warning: .*$work" "$what"
    kill_job
    other open.txt later
    pass middle end
    resume
    expect_code 0 "$what"
    expect_no_text "$err" "warning: .*$work" "$what"
    expect_lines "$work/summary.txt" "$what: summary.txt" first second half whole other same same same same
    expect_lines "$work/open.txt" "$what: open.txt" "before the snapshot" "through a descriptor" other later
    cmp <(seq 300000 && echo other) "$work/large.txt" || fail "$what: large.txt"
    expect_lines <(cat "$work"/results/*) "$what: results" own other
}

shares_lines "shared files"

begin_case "lines that come out differently"
write_job <<'EOF'
for file in own.txt shared.txt; do
    echo "attempt $(stat -c %s "$gates/attempt")" >>$file
    echo "always the same" >>$file
done
[ -d made ] || mkdir made
gate end
EOF
truncate -s 1 "$gates/attempt" # repeated work would get the old contents of a file
begin_transparent --script --interval off -- "$job"
await_text "$out" 'at end' && kill_job
other shared.txt other && other made/other other
truncate -s 2 "$gates/attempt"
pass end
resume
expect_code 66 "$what"
expect_text "$err" '/shared.txt has lines .* from byte 0 on.* resume with --force' "$what"
expect_lines "$work/shared.txt" "$what: the refusal" "attempt 1" "always the same" other
run "${as_user[@]}" "$cairn" resume --force "$dir"
expect_code 0 "$what"
expect_lines "$work/own.txt" "$what: a file of its own" "attempt 2" "always the same"
expect_lines "$work/shared.txt" "$what: a shared file" "attempt 1" "attempt 2" "always the same" other
expect_text "$err" 'warning: .*/made was not rolled back' "$what"
expect_no_text "$err" own.txt "$what"

begin_case "a line and a directory that the job does not make again"
write_job <<'EOF'
[ -e "$gates/end" ] || echo own >>shared.txt
[ -d made ] || mkdir made
gate end
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" 'at end' && kill_job
other shared.txt other && other made/other other
pass end
resume
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: .*/shared.txt has 4 bytes, the first at offset 0' "$what"
expect_text "$err" 'NOT EXACT: .*/made was not rolled back' "$what"

begin_case "a job that never pauses after a line that others write too"
write_job <<'EOF'
echo same >>summary.txt
until [ -e "$gates/end" ]; do : >>busy; done
EOF
begin_transparent --script --interval off -- "$job"
await "the loop" test -e "$work/busy" && kill_job
other summary.txt same
pass end
resume
expect_code 0 "$what"
expect_lines "$work/summary.txt" "$what" same same
expect_no_text "$err" "warning: .*$work" "$what"

begin_case "a job that looks for its own line, and is killed twice"
write_job <<'EOF'
gate begin
until mkdir lock 2>/dev/null; do gate lock; done
grep -qs "task done" summary.txt || { echo own >result && echo "task done" >>summary.txt; }
printf 'attempt ' >>summary.txt && stat -c %s "$gates/attempt" >>summary.txt
rmdir lock
until (set -C; : >lock.file) 2>/dev/null; do gate file; done
rm lock.file
gate end
EOF
truncate -s 1 "$gates/attempt"
pass begin
begin_transparent --script --interval off -- "$job"
await_text "$out" 'at end' && kill_job
other summary.txt other
"${as_user[@]}" mkdir lock && other lock.file other
truncate -s 2 "$gates/attempt"
rm "$gates/begin"
begin_transparent --script --interval off -- "$job"
await "the gate" program_of 0 sleep && kill_job
pass begin end
begin_transparent --force --script --interval off -- "$job"
await_text "$out" 'at lock'
rmdir "$work/lock" && pass lock
await_text "$out" 'at file'
rm "$work/lock.file" && pass file
finish
expect_code 0 "$what"
expect_lines "$work/result" "$what: its result" own
expect_lines "$work/summary.txt" "$what" "task done" "attempt 1" "attempt 2" other

begin_case "a job that has written nothing yet"
write_job <<'EOF'
mkdir results || exit 1
exec 3>>all.txt 9>lock
gate end
echo own >&3
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" 'at end' && kill_job
"${as_user[@]}" bash -c 'exec 3>>all.txt 9>lock && cd results && gate other && echo other >&3 && echo other >other' \
    >"$room/other" &
neighbour=$!
started+=("$neighbour")
until_true "$limit" test -s "$room/other"
pass end
resume
expect_code 0 "$what"
[ "$(inspect readlink /proc/"$neighbour"/fd/9)" = "$work/lock" ] || fail "$what: the lock file was replaced"
pass other
wait "$neighbour" || fail "$what: the other job has failed"
expect_lines "$work/all.txt" "$what" own other
expect_lines "$work/results/other" "$what" other

# The new directory is made before the old one goes, so that it cannot get the same inode.
begin_case "the job's new directory is removed, and another job makes it again"
write_job <<'EOF'
mkdir -p results/deep
echo own >>results/deep/own
gate end
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" 'at end' && kill_job
"${as_user[@]}" sh -c 'cp -r results new && rm -r results && mv new results'
other results/deep/other other
pass end
resume
expect_code 66 "$what, with a copy of the job's file"
expect_text "$err" 'results/deep/own was replaced by a copy' "$what"
expect_lines "$work/results/deep/own" "$what, with a copy of the job's file" own
# The copy is edited in place, since a new file could get the inode that the job's file had.
"${as_user[@]}" sh -c 'printf "a heading\nown\n" >results/deep/own'
resume
expect_code 66 "$what, with its line at another offset"
expect_text "$err" 'results/deep/own was replaced by a copy' "$what, with its line at another offset"
rm "$work/results/deep/own"
resume
expect_code 0 "$what"
expect_lines "$work/results/deep/own" "$what" own
expect_lines "$work/results/deep/other" "$what" other

is_header_settled() {
    "${as_user[@]}" "$cairn" show --journal "$dir" | grep ' WRITE .* SETTLED .*/table.txt"' >/dev/null
}

begin_case "a header and a pause, in which the journal examines the file"
write_job <<'EOF'
[ -e table.txt ] || echo header >table.txt
gate middle
echo own >>table.txt
gate end
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" 'at middle'
await "the journal's look at the header" is_header_settled
pass middle
await_text "$out" 'at end' && kill_job
other table.txt other
pass end
resume
expect_code 0 "$what"
expect_lines "$work/table.txt" "$what" header own other

for condition in '[ -e table.txt ]' false; do
    begin_case "a header after \`$condition ||\`"
    write_job <<EOF
$condition || echo header >table.txt
echo own >>table.txt
gate end
EOF
    begin_transparent --script --interval off -- "$job"
    await_text "$out" 'at end' && kill_job
    other table.txt other
    pass end
    resume
    expect_lines "$work/table.txt" "$what" header own other
    if [ "$condition" = false ]; then
        expect_code 66 "$what"
        expect_text "$err" 'table.txt a second time, .* Rename that file, and resume' "$what"
        mv "$work/table.txt" "$work/old.txt"
        resume
        expect_lines "$work/table.txt" "$what: after the advice" header own
    fi
    expect_code 0 "$what"
    expect_no_text "$err" "warning: .*$work" "$what"
done

begin_case "two ranks and a stream of lines"
# Rank 1 begins while rank 0 has a grant, so its lines lie within a run of that rank's.
# shellcheck disable=SC2016 # for the ranks
program='exec 3>>all.txt; [ $rank = 0 ] || until [ "$(stat -c %s all.txt)" -gt 3000 ]; do :; done
    for i in $(seq 20000); do echo "$rank $i" >&3; done; gate end'
begin_transparent -n 2 --interval off -- bash -c "rank=\${OMPI_COMM_WORLD_RANK:-\$PMI_RANK}; $program"
await_text "$out" 'at end' 2 && kill_job
other all.txt other
pass end
resume
expect_code 0 "$what"
cmp <(sort "$work/all.txt") <({ seq -f '0 %g' 20000 && seq -f '1 %g' 20000 && echo other; } | sort) ||
    fail "$what"

as_user+=("$(reachable "$tools/plain_no_listener")")
shares_lines "shared files, with ptrace"
report
