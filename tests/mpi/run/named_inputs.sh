#!/usr/bin/env bash
# A program with named state is not launched again on an input that has changed. Its own files, and
# inputs that only earlier steps have read, do not count.
plain_environment=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
[ -e "${cairn%/bin/*}/libexec/cairn/libcairn-opens.so" ] || skip "this Cairn has no transparent runs"
export gates=$room/gates
work=$room/study dir=$room/dir

# start WHAT [OPTION...]: a run with a snapshot, which has read late-1 before it. $wrapper has lines
# that each rank runs before the program.
start() {
    what=$1
    echo "- $what"
    cd "$room" && rm -rf "$work" "$gates" "$dir" && mkdir "$work" "$gates" && cd "$work" || exit
    echo 1 >first && echo 2 >second && ln -s first case
    echo 10 >deck && echo 100 >late-1 && echo 1000 >late-2 && echo 0 >count && echo 'an earlier result' >result
    cp "$tools/program_rereads" solver
    echo 0 >table
    begin "$cairn" run -n 2 --dir "$dir" --interval off "${@:2}" -- \
        ${wrapper:+bash -c "$wrapper"$'\n''exec "$@"' wrapper} ./solver "$gates"
    read_late 1
    ask_for_snapshot "$dir"
}

read_late() {
    rm -f "$gates/read-$1"
    : >"$gates/$1"
    await "late-$1" test -e "$gates/read-$1"
}

has_pid() {
    [ -n "$(pid_of "$1")" ]
}

is_computing_again() {
    has_lines "$dir/log/events.jsonl" '"event":"computing"' 2
}

kill_rank() {
    await "the process of rank 1" has_pid 1
    kill -KILL "$(pid_of 1)"
}

# expect_refusal FILE
expect_refusal() {
    touch "$gates"/{2,3}
    finish
    expect_code 66 "$what"
    expect_text "$err" "the input file $1 .*--force" "$what"
}

# expect_sum SUM
expect_sum() {
    touch "$gates"/{2,3}
    finish
    expect_code 0 "$what"
    expect_text "$out" "^sum $1\$" "$what"
}

TMPDIR=$work start "files that no launch reads again, that are the job's or MPI's, or that are only saved again"
rm late-1
echo 2000 >late-2
touch first deck
kill_rank
expect_sum 2111

# shellcheck disable=SC2016 # for the wrapper
wrapper='[ "$OMPI_COMM_WORLD_RANK$PMI_RANK" != 0 ] || { ln -sf deck fort.10 && cat fort.10 "$gates/../err" >/dev/null
    : >made && mv made ../study/ 2>/dev/null; ln -sf deck fort.10; }' \
    start "a wrapper remakes a link, moves a file into the directory, and reads the job's log"
kill_rank
await_text "$err" 'restarted from snapshot'
await "the relaunch" is_computing_again
echo 20 >deck
kill_rank
expect_refusal deck

start "a table that the first step reads"
echo 5 >table
kill_rank
expect_refusal table

start "a spare reads another case" --spares 1
echo 3 >first
kill_rank
await_text "$err" 'recovered in place'
touch "$gates"/{2,3}
finish
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: a spare has read the input file case' "$what"

start "a record was lost"
stop_run "$dir"
mv "$dir"/transparent/*/opens/.whole "$(echo "$dir"/transparent/*/opens)/.lost"
run "$cairn" resume "$dir"
expect_code 66 "$what"
expect_text "$err" 'unknown whether they have changed' "$what"

start "a link is switched, and then put back" --undo-files
ln -sf second case
kill_rank
expect_refusal case
ln -sf first case
begin "$cairn" resume "$dir"
expect_sum 1111

start "a deck is edited after a stop, and the resume is forced"
stop_run "$dir"
echo 20 >deck
begin "$cairn" resume "$dir"
expect_refusal deck
begin "$cairn" resume "$dir" --force
expect_sum 1121

start "the stored records, behind a torn one"
stop_run "$dir"
opens=$(echo "$dir"/transparent/*/opens)
rm "$opens"/*
{ head -c 58 "$top/tests/released/opens-1" && cat "$top/tests/released/opens-1"; } >"$opens/host"
echo 3 >first
begin "$cairn" resume "$dir"
expect_refusal case
echo 1 >first
begin "$cairn" resume "$dir"
expect_sum 1111

start "a file is edited that a step has read after a resume"
stop_run "$dir"
begin "$cairn" resume "$dir"
read_late 2
echo 2000 >late-2
kill_rank
expect_refusal late-2

start "a rebuilt program runs only when the user resumes"
cp solver rebuilt && echo >>rebuilt && mv rebuilt solver
kill_rank
expect_refusal solver
begin "$cairn" resume "$dir"
expect_sum 1111

report
