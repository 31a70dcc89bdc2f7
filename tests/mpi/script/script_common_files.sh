#!/usr/bin/env bash
# Another job reads files that this one has made, or writes the same bytes to them. It loses nothing
# by a rollback, and the resumed job does not find those files until it has made them again.
# shellcheck disable=SC2016 # for the jobs
readme_form=yes
# shellcheck source=tests/mpi/script/neighbours.bash
. "$(dirname "$0")/neighbours.bash"

in_work() {
    "${as_user[@]}" sh -c "$1"
}

# The job runs to its end, is killed there, and will wait at its beginning the next time.
run_and_kill() {
    pass begin
    begin_transparent "$@"
    await_text "$out" 'at end' && kill_job
    rm "$gates/begin"
}

# roll_back ARGUMENT...: returns when the job waits at its beginning.
roll_back() {
    begin_transparent "$@"
    await "the resumed job" program_of 0 sleep
}

let_finish() {
    pass begin end
    finish
    expect_code 0 "$what"
    expect_no_text "$err" "warning: .*$work" "$what"
}

# A run takes itself for a task of an array if `cairn sbatch` has left this in its DIR.
join_array() {
    in_work "mkdir $dir/batch && printf 'array=1\ntask=${dir##*/}\n' >$dir/batch/state"
}

# in_other_task COMMAND: the job becomes a task of an array, and another task runs the command.
in_other_task() {
    dir=$dir-2 begin_transparent --script --interval off -- bash -c "gate task; $1"
    await_text "$out" 'at task' && kill_job
    join_array && dir=$dir-2 join_array
    pass task
    dir=$dir-2 resume
    expect_code 0 "$what: the other task"
}

# Until the journal has a write's result, the job itself may have left the file empty.
has_recorded_write() {
    "${as_user[@]}" "$cairn" show --journal "$dir" | grep " WRITE .* SETTLED .*/$1\"" >/dev/null
}

script=(--script --interval off -- "$job")

has_reader() {
    begin_case "$1"
    write_job <<'EOF'
gate begin
echo inde* mesh/* $(cat index 2>/dev/null) $(ls -d index 2>/dev/null) $([ -r index ] && echo readable) >seen
ln -s index link
{ realpath -e index; stat -f index; cat link; ln -L link hard && echo linked; chown "$UID" index && echo owned
  python3 -Sc 'import os; print(os.open("index", os.O_PATH))'; } >>seen 2>/dev/null
[ -e index ] || { seq 100 >index.new && mv -n index.new index && echo index >>built; }
[ -e mesh/cells ] || { mkdir mesh && (set -C; seq 5 >mesh/cells) && echo mesh >>built; }
gate end
EOF
    run_and_kill "${script[@]}"
    in_other_task 'mkdir -p mesh; cat index mesh/cells built'
    roll_back "${script[@]}"
    cmp <(seq 100 && seq 5) <(in_work "cat index mesh/cells") || fail "$what: the reader has lost a file"
    [ ! -e "$work/built" ] || fail "$what: a reader has kept a log from rolling back"

    # The files are hidden in this snapshot, and are made again after it.
    take_snapshot
    pass begin
    await "the repeated work" grep -qs mesh "$work/built" && kill_job
    rm "$gates/begin"
    roll_back "${script[@]}"
    cmp <(seq 100 && seq 5) <(in_work "cat index mesh/cells") || fail "$what: the second rollback has taken a file"
    let_finish
    expect_lines "$work/seen" "$what: what the job has found" 'inde* mesh/*'
    expect_lines "$work/built" "$what: its work" index mesh
    [ ! -e "$work/index.new" ] || fail "$what: the rename has failed"
}

has_reader "a reader"

begin_case "directories above files that are read"
write_job <<'EOF'
set -e
gate begin
cp -r template case
rmdir full 2>/dev/null || :
echo text | tee watched full/new "$(mktemp -p moved/deep)" "$(mktemp -p moved)" >"$(mktemp -p removed)"
gate end
mv moved final
rm -r removed
gate last
EOF
in_work 'mkdir -p template moved/deep removed full && echo text | tee template/in >full/old'
run_and_kill "${script[@]}"
in_other_task 'cat case/in full/new *moved/tmp.* moved/deep/*'
"${ordinary[@]}" env -C / tail -f "$work/watched" >"$room/watcher" &
started+=("$!")
until_true "$limit" test -s "$room/watcher"
roll_back "${script[@]}"
expect_lines <(ls "$work") "$what: after the rollback" full moved removed template watched
take_snapshot
pass begin end
await_text "$out" 'at last' && kill_job
expect_text "$err" 'warning: .*/case/in is used by something other than this job' "$what"
pass last
resume
expect_code 88 "$what"
expect_lines <(in_work 'ls case; find final -type f | wc -l') "$what: its files" in 2
expect_text "$err" 'warning: .*/removed/tmp.* was not rolled back' "$what"
expect_no_text "$err" 'full/new' "$what"

begin_case "the same bytes"
export writes='cp source copied; cat source source >joined; echo text >echoed; cp source old; cp source swapped
    dd if=source of=long bs=4M status=none; cat sparse >large
    for name in moved old_moved; do cp source new.$$; mv new.$$ $name; done; python3 -m compileall -qf module.py'
write_job <<'EOF'
gate begin
ls -d copied joined echoed moved __pycache__/* >seen 2>/dev/null
sh -c "$writes"
gate end
EOF
in_work 'seq 300000 | tee old old_moved swapped >source; echo "x = 1" >module.py; truncate -s 65M sparse'
run_and_kill "${script[@]}"
in_work "$writes; cp source new; mv new swapped"
files='copied long large joined echoed moved old old_moved swapped __pycache__/*'
sums=$(in_work "cksum $files")
in_work 'printf x | dd of=copied bs=1 seek=1100000 conv=notrunc status=none'
in_work "touch -d '+1 hour' $files" # as if the other job had come much later
resume
expect_code 66 "one other byte"
expect_text "$err" 'copied was modified by something other than the job' "one other byte"
in_work "cp source copied; touch -r joined copied"
roll_back "${script[@]}"
[ "$(in_work "cksum $files")" = "$sums" ] || fail "$what: a file is lost"
let_finish
[ ! -s "$work/seen" ] || show="$work/seen" fail "$what: the job has found its files"

begin_case "files of a cache that another program has replaced"
export replaces='for name; do echo "$0" >$name.$0 && mv $name.$0 $name; done'
write_job <<'EOF'
gate begin
mkdir -p .cache/made
sh -c "$replaces" job .cache/old .cache/new .cache/made/new .git/index
echo text >>result
gate end
EOF
in_work 'mkdir .cache .git && echo first | tee .cache/old >.git/index'
run_and_kill "${script[@]}"
in_work 'sh -c "$replaces" other .cache/old .cache/new .cache/made/new .git/index'
resume
expect_code 66 "$what: a repository is no cache"
expect_text "$err" '.git/index was created or replaced by something other' "$what"
in_work 'rm .git/index'
roll_back "${script[@]}"
expect_lines <(in_work 'cat .cache/old .cache/new .cache/made/new') "$what" other other other
kill_job
roll_back "${script[@]}"
let_finish
expect_lines "$work/result" "$what" text

begin_case "a file that the snapshot needs, and one that is not made again"
write_job <<'EOF'
echo $(($(cat count) + 1)) >count
[ -e "$gates/end" ] || echo text >once
gate end
EOF
other count 1
run_and_kill "${script[@]}"
in_work 'echo 2 >count; touch -d "+1 hour" count; echo text >new; mv new once'
pass end
resume
expect_code 88 "$what"
expect_lines "$work/count" "$what" 2
expect_text "$err" 'warning: .*/count is used by something other than this job' "$what"
expect_text "$err" 'warning: .*/once was not rolled back' "$what"

begin_case "a task of an array that has closed the file"
write_job <<'EOF'
gate begin
if [ "$1" = reads ]; then cat index; else echo text | tee unread >index; fi
gate end
EOF
dir=$dir-2 run_and_kill "${script[@]}" reads
run_and_kill "${script[@]}"
join_array && dir=$dir-2 join_array
pass begin end
dir=$dir-2 resume
rm "$gates/begin"
roll_back "${script[@]}"
expect_lines <(ls "$work") "$what" index
let_finish
expect_text "$notes" '/unread was written after the snapshot' "$what"

begin_case "two tasks that create the same files at once"
write_job <<'EOF'
gate "$1"
exec 3>both 4>slower 5>lock
gate "$1-opened"
echo text >&3
gate "$1-written"
echo text >&4
EOF
dir=$dir-2 begin_transparent "${script[@]}" second
await_text "$out" 'at second' && kill_job
dir=$dir-2 join_array
pass first second second-opened second-written
begin_transparent "${script[@]}" first
await_text "$out" 'at first-opened'
second=$dir-2
dir=$second "${as_user[@]}" "$cairn" resume "$second" >"$room/second" 2>&1 </dev/null || show=$room/second fail "$what"
pass first-opened
await_text "$out" 'at first-written' && kill_job
join_array
rm "$gates/first"
roll_back "${script[@]}" first
expect_lines <(in_work "cat both slower; ls lock") "$what: after the rollback" text text lock
pass first first-written
let_finish
expect_lines <(in_work "cat both slower") "$what" text text

# beside COMMAND...: a neighbour starts, and prints "at held" when it is ready.
beside() {
    rm -f "$room/beside"
    "${as_user[@]}" "$@" >"$room/beside" 2>&1 </dev/null &
    neighbour=$!
    started+=("$neighbour")
    until_true "$limit" grep -qs '^at held' "$room/beside" || show=$room/beside fail "$what: no neighbour"
}

begin_case "readers outside an array"
write_job <<'EOF'
gate begin
echo *ed of_* common/t* >seen
mkdir common && echo text >common/table
echo text | tee new viewed >of_job && mv new renamed && cp "$BASH" mapped
gate end
EOF
run_and_kill "${script[@]}"
beside ./mapped -c 'exec 3<renamed 4<viewed; gate held'
plain_neighbour=$neighbour
beside "$cairn" run --dir "$dir-2" --script -- bash -c 'exec 3<of_job 4<common/table; : >common/own; gate held'
roll_back "${script[@]}"
expect_lines <(in_work 'ls . common | xargs') "$what" '.: common mapped of_job renamed viewed common: own table'
let_finish
expect_lines "$work/seen" "$what: what the job has found" '*ed of_* common/t*'
pass held
wait "$plain_neighbour" "$neighbour" # before the next case closes their gate

has_ticked() {
    touch "$room/now" && [ "$room/now" -nt "$room/before" ]
}

# Sets the access times as a reader does, also on a mount that keeps none.
read_and_close() {
    touch "$room/before"
    await "the next tick of the files' clock" has_ticked
    in_work "cat $* >/dev/null"
    if findmnt -no OPTIONS -T "$work" | grep -q noatime; then in_work "touch -a -d '+1 min' $*"; fi
}

begin_case "a plain job that has read and closed the files"
write_job <<'EOF'
mkdir out && echo old >out/again && gate first
rm out/again
gate begin
echo out/* >seen
seq 3 | tee out/table out/again out/unread "$(mktemp -p out)" >new && mv new out/index
gate end
EOF
begin_transparent "${script[@]}"
await_text "$out" 'at first' && take_snapshot
pass first
await_text "$out" 'at begin' && take_snapshot
pass begin
await_text "$out" 'at end' && kill_job
read_and_close 'out/again out/index out/t*'
for round in first second; do
    rm "$gates/begin"
    roll_back "${script[@]}"
    expect_lines <(in_work 'ls out | cut -d. -f1') "$what: the $round rollback" again index table tmp
    take_snapshot
    pass begin
    await "the repeated work" test -s "$work/out/unread" -a ! -e "$work/new" && kill_job
done
begin_transparent "${script[@]}"
let_finish
expect_text "$notes" 'and 2 more. was written after the snapshot, and is rolled back' "$what"
expect_lines "$work/seen" "$what: what the job has found" 'out/*'
expect_lines <(in_work 'ls out | cut -d. -f1') "$what: at the end" again index table tmp unread

begin_case "a file that was read, and whose space the job may need"
write_job <<'EOF'
gate begin
echo text | tee small >large
truncate -s "$(($(stat -f -c '%a * %S' .) / 50))" large
gate end
rm large
EOF
run_and_kill "${script[@]}"
in_work "touch -a -d '+1 min' small large"
roll_back "${script[@]}"
expect_lines <(ls "$work") "$what" small
let_finish

begin_case "files that were read, in directories that become read-only"
write_job <<'EOF'
mkdir by_name by_fd
gate begin
echo text | tee "$(mktemp -p by_name)" >"$(mktemp -p by_fd)"
chmod a-w by_name
python3 -Sc 'import os; os.fchmod(os.open("by_fd", 0), 0o555)'
gate end
EOF
begin_transparent "${script[@]}"
await_text "$out" 'at begin' && take_snapshot
pass begin
await_text "$out" 'at end' && kill_job
read_and_close 'by_*/*'
begin_transparent "${script[@]}"
let_finish
expect_lines <(in_work 'cat by_*/*; chmod u+w by_*') "$what" text text

begin_case "a file that was read, and a rollback to an older snapshot"
write_job <<'EOF'
gate first
echo ou* >seen
mkdir out
gate begin
echo text >"$(mktemp -p out)"
gate end
EOF
begin_transparent -n 1 --interval off -- "$job"
await_text "$out" 'at first' && take_snapshot
pass first
await_text "$out" 'at begin' && take_snapshot
pass begin
await_text "$out" 'at end' && kill_job
read_and_close 'out/*'
rm "$gates/begin"
roll_back -n 1 --interval off -- "$job"
kill_job
expect_lines <(in_work 'cat out/*') "$what" text
pass begin end
run "${as_user[@]}" "$cairn" resume --from 1 "$dir"
expect_code 0 "$what"
expect_lines <(in_work 'cat seen out/*') "$what: at the end" 'ou*' text

begin_case "a neighbour that is writing the same bytes"
write_job <<'EOF'
for name in whole begun old looped; do echo text >$name; done
gate end
EOF
other old text
begin_transparent "${script[@]}"
await_text "$out" 'at end'
await "the result of the write" has_recorded_write begun && kill_job
in_work ': >begun; touch -d "+1 hour" begun'
resume
expect_code 66 "a file that was only emptied"
beside bash -c 'exec 3>whole 4>begun 5>old; echo text >&3; printf te >&4; echo at held
    until [ -e "$gates/held" ]; do echo text >looped; done; echo xt >&4; echo text >&5'
pass end
resume
expect_code 0 "$what"
expect_text "$err" 'warning: .*/begun .*is being written by something other than this job' "$what"
pass held
wait "$neighbour"
expect_lines <(in_work 'cat whole begun old looped') "$what" text text text text

begin_case "a script and its step, whose files get other names when they are made again"
write_job <<'EOF'
echo script >"$(mktemp -p rows)"
gate end
mpirun -n 1 bash -c 'cat rows/* >of_step; echo step >"$(mktemp -p rows)"; gate step'
sort rows/* >of_script
EOF
in_work 'mkdir rows'
copy_rows='for name in rows/*; do cp -p $name new && mv new $name; done'
run_and_kill "${script[@]}"
in_work "$copy_rows"
pass end
begin_transparent "${script[@]}"
await_text "$out" 'at step' && kill_job
expect_lines "$work/of_step" "$what" script
in_work "$copy_rows"
pass step
resume
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: .*/rows/tmp.* was not rolled back' "$what"
expect_lines "$work/of_script" "$what" script step
expect_text "$err" 'warning: .*/rows/tmp.* is used by something other than this job' "$what"

begin_case "a reader of an SQLite database"
write_job <<'EOF'
python3 -Sc 'import sqlite3, subprocess
db = sqlite3.connect("db")
db.executescript("pragma journal_mode=wal; create table t(a); insert into t values(1)")
subprocess.run(["bash", "-c", "gate end"])
db.executescript("insert into t values(2)")
print(*db.execute("select sum(a) from t").fetchone())'
EOF
begin_transparent "${script[@]}"
await_text "$out" 'at end' && kill -TERM "$pid"
finish
"${as_user[@]}" python3 -Sc 'import sqlite3; sqlite3.connect("file:db?mode=ro", uri=True).execute("select * from t")'
pass end
resume
expect_code 0 "$what"
expect_text "$out" '^3$' "$what"

begin_case "the job replaces another's file in a directory that it has made"
write_job <<'EOF'
mkdir cache && gate made
echo text >new && mv new cache/module
gate end
EOF
begin_transparent "${script[@]}"
await_text "$out" 'at made' && other cache/module text
pass made
await_text "$out" 'at end' && kill_job
rm "$gates/made"
roll_back "${script[@]}"
expect_lines "$work/cache/module" "$what" text
pass made
let_finish

begin_case "a rollback removes a directory after another job's mkdir -p"
write_job <<'EOF'
gate begin
mkdir -p results
gate end
EOF
run_and_kill "${script[@]}"
beside "$cairn" run --dir "$dir-2" --script -- bash -c \
    'mkdir -p results own own; rmdir own; gate held; touch own/file results/file; true'
roll_back "${script[@]}"
pass held
wait "$neighbour"
[ -e "$work/results/file" ] || show=$room/beside fail "$what: the other job has lost its directory"
[ ! -e "$work/own" ] || fail "$what: a directory that the other job has removed is back"
expect_no_text "$room/beside" 'warning: .*cannot create' "$what"
let_finish

begin_case "two ranks"
write_job <<'EOF'
gate begin
if [ "${OMPI_COMM_WORLD_RANK:-$PMI_RANK}" = 0 ]; then
    until [ -e seen ]; do sleep 0.05; done
    [ -e table ] && cp -p source new && mv new index
else
    found=$(echo inde* tabl*)
    echo text >table
    echo "$found" >seen
    until [ -e index ]; do sleep 0.05; done
    gate end
fi
EOF
other source text
run_and_kill -n 2 --interval off -- "$job"
in_other_task 'cat index'
read_and_close table
roll_back -n 2 --interval off -- "$job"
expect_lines <(in_work 'cat index table') "$what" text text
let_finish
expect_lines "$work/seen" "$what: what the other rank has found" 'inde* tabl*'

as_user+=("$(reachable "$tools/plain_no_listener")")
has_reader "a reader, with ptrace"
report
