#!/usr/bin/env bash
# timeout: 120
# Standard input that is still arriving: it keeps its position, a resumed run must repeat it or be
# told to end it, and damage to its copy is noticed.
# shellcheck source-path=SCRIPTDIR source=../common.sh
# shellcheck disable=SC2016 # other shells expand these words
plain_environment=yes
readme_form=yes
. "$(dirname "$0")/../common.sh"

command=(-n 1 --interval off -- bash -c 'while read -r line; do echo "$line" >>seen; done; echo end >>seen')
mkfifo -m 666 "$room/pipe"

# Begins the command on a new pipe, to which the test writes through $writer.
begin_on_pipe() {
    input=$room/pipe begin_transparent "$@"
    exec {writer}>"$room/pipe"
}

expect_seen() {
    [ "$(xargs <"$work/seen")" = "$1" ] || fail "$what: the program has read '$(xargs <"$work/seen")'"
}

damage() {
    printf x | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

what="a slow writer and a rollback"
echo "- $what"
begin_on_pipe "${command[@]}"
echo one >&"$writer"
await_text "$work/seen" one
take_snapshot
echo two >&"$writer"
await_text "$work/seen" two
kill_program 0
await_recoveries 1
echo three >&"$writer"
await_text "$work/seen" three
expect_seen "one two three"

what="the signal of a stop ends the writer too"
echo "- $what"
kill -STOP "$pid" # so that both have happened when it looks
exec {writer}>&-
kill -TERM "$pid" && kill -CONT "$pid"
finish
expect_code 85 "$what"
expect_seen "one two three"
cp -a "$dir" "$room/stopped"

what="a resume without a writer, or with other input"
echo "- $what"
run_transparent "${command[@]}"
expect_code 2 "$what"
expect_text "$err" 'had not ended after 14 bytes: .*same pipeline.*--other-input' "$what"
for other in 'one\ntwo\nTHREE\nfour\n' 'one\ntwo\n'; do
    input=<(printf %b "$other") run_transparent "${command[@]}"
    expect_code 2 "$what"
    expect_text "$err" 'started with different standard input' "$what"
done
begin_on_pipe "${command[@]}"
await_text "$notes" 'restarted from snapshot'
echo late >&"$writer"
finish
exec {writer}>&-
expect_code 2 "$what"
expect_text "$err" 'started with different standard input' "$what"

what="a damaged copy, which the same pipeline mends"
echo "- $what"
damage "$dir"/standard-input/*/stdin 5
run_transparent --other-input "${command[@]}"
expect_code 66 "$what"
expect_text "$err" 'stdin, the copy of standard input, is missing or damaged.*with the same input' "$what"
run "${as_user[@]}" sh -c 'printf "%s\n" one two three four | "$@"' - "$cairn" resume "$dir"
expect_code 0 "$what"
expect_seen "one two three four end"

what="--other-input ends the input"
echo "- $what"
rm -r "$dir" && cp -a "$room/stopped" "$dir" && printf '%s\n' one two three >"$work/seen"
run "${as_user[@]}" "$cairn" resume "$dir" --other-input --force
expect_code 0 "$what"
expect_text "$err" 'warning: .*it now ends after 14 bytes' "$what"
expect_seen "one two three end"

# stop_on_silent_pipe OPTION... -- PROGRAM ARG...: the program prints "begun".
stop_on_silent_pipe() {
    fresh
    begin_on_pipe --interval off "$@"
    await_text "$out" begun
    stop_run "$dir"
    exec {writer}>&-
}

for form in '-n 1' --script; do
    what="a pipe that has given nothing yet does not end at a resume ($form)"
    echo "- $what"
    # shellcheck disable=SC2086 # the form is two words
    stop_on_silent_pipe $form -- sh -c 'echo begun; sort >seen'
    run_cairn resume "$dir"
    expect_code 66 "$what"
    expect_count "$err" 'waits for standard input' 1
    run "${as_user[@]}" sh -c 'printf "%s\n" b a | "$@"' - "$cairn" resume "$dir"
    expect_code 0 "$what"
    expect_seen "a b"
done

what="a job that does not read needs no such pipe"
echo "- $what"
stop_on_silent_pipe -n 1 -- sh -c 'echo begun; until [ -e go ]; do sleep 0.05; done'
touch "$work/go"
run_cairn resume "$dir"
expect_code 0 "$what"

kill_case() {
    rm -f "$work"/{go,seen}
    "${as_user[@]}" SLURM_JOB_ID=7 "$cairn" sh case <"$work/in" >"$out" 2>"$err" &
    pid=$!
    started+=("$pid")
    await_text "$work/seen" .
    dir=$work/cairn-case kill_job
    touch "$work/go"
}

# requeue COMMAND: a job script that does that first.
requeue() {
    run "${as_user[@]}" SLURM_JOB_ID=7 SLURM_RESTART_COUNT=1 sh -c "$1"'; "$0" sh case <in; exit' "$cairn"
}

has_aged() {
    [ "$(date +%s)" -gt $(($(stat -c %Z "$1") + 2)) ]
}

what="a requeue before the first snapshot gives the original of an edited file"
echo "- $what"
fresh
echo 'read -r case; echo "$case" >>seen; until [ -e go ]; do sleep 0.05; done' >"$work/case"
echo first >"$work/in" && give "$work/in"
kill_case
echo next >"$work/in"
until_true "$limit" has_aged "$work/in"
requeue :
expect_code 0 "$what"
expect_seen first

what="but not if the job has written the file itself"
echo "- $what"
kill_case
requeue 'echo own >in'
expect_text "$work/seen" own "$what"

what="a long pipe is not consumed by a job that does not read"
echo "- $what"
fresh
run "${as_user[@]}" bash -c 'seq 500000 | { "$@" && wc -l; }' - "$cairn" run --transparent --dir "$dir" -n 1 -- sleep 0.3
expect_text "$out" '^500000$' "$what"

what="a step's copy is damaged"
echo "- $what"
fresh
begin_transparent --script --interval off -- bash -c \
    'seq 100000 | mpirun -n 1 sh -c "echo computes; until [ -e $0 ]; do sleep 0.1; done; cksum"' "$room/go"
await_text "$out" computes
await "the end of the input" test -e "$dir/steps/000001/stdin-end"
kill -TERM "$pid" && finish
expect_code 85 "$what"
cp "$dir/steps/000001/stdin" "$room/intact"
damage "$dir/steps/000001/stdin" 500000
touch "$room/go"
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 66 "$what"
expect_text "$err" '000001/stdin, the copy of standard input, is missing or damaged' "$what"
cp "$room/intact" "$dir/steps/000001/stdin"
rm "$dir/steps/000001/stdin-end" # the stand-in knows that the input has ended
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 0 "$what, and restored"
expect_text "$out" "^$(seq 100000 | cksum)\$" "$what, and restored"
expect_none_left "the end"
report
