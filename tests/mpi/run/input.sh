#!/usr/bin/env bash
# timeout: 120
# A file or a pipe as standard input: process 0 reads it, as with mpirun, and so do each new launch
# and who takes the place of process 0. A script that reads the same input loses nothing of it.
# shellcheck disable=SC2016 # other shells expand these words
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
in_place='^cairn: rank 0 recovered in place'
cd "$room" && mkdir work || exit

# fed SCRIPT COMMAND...: SCRIPT starts the command, with the input that it has made of the file $0.
fed() { run bash -c "$1" "$room/input" "${@:2}"; }
file='exec "$@" <"$0"'
# The writer has ended before the command begins.
pipe='exec < <(cat "$0"); wait $!; exec "$@"'

count=2
# killed WHAT SCRIPT OPTION...: the processes add up what process 0 has read, and it is killed once.
killed() {
    what="process 0 is killed: $1"
    echo "- $what"
    fed "$2" "$cairn" run --quiet -n "$count" --dir "$room/dir" --interval 0 "${@:3}" -- "$tools/layer_input" work
    expect_code 0 "$what"
    expect_text "$out" "^seven $((700 * count))\$" "$what"
    [ -e work/killed ] || fail "$what: nobody was killed"
    [ ! -e dir/status/input ] || fail "$what: a copy of the input is left"
    rm -rf dir work/killed
}

echo "7 seven" >input
killed "a file" "$file"
expect_deaths 1 "$what"
killed "a pipe" "$pipe"
expect_deaths 1 "$what"
echo "- process 0 is killed: the spare has the input that the program's script gives it"
run "$cairn" run --quiet -n 2 --dir "$room/dir" --interval 0 --spares 1 -- \
    sh -c 'cd work && exec "$0" . <../input' "$tools/layer_input"
expect_text "$out" '^seven 1400$' "a script"
expect_text "$err" "$in_place" "a script"
rm -rf dir work/killed
EARLY=1 killed "it reads before MPI_Init" "$file" --spares 1
expect_text "$err" 'has read standard input before MPI_Init' "$what"
REMOVE=$room/input killed "the spare does not find the file" "$file" --spares 1
expect_text "$err" 'its standard input cannot be read on this host: the job is relaunched' "$what"

printf '%s\n' title "7 seven" >input
killed "the script has read a line" 'exec <"$0"; read -r; exec "$@"' --spares 1
expect_text "$err" "$in_place" "$what"
killed "a file without a name" 'exec <"$0"; rm "$0"; read -r; exec "$@"' --spares 1
expect_text "$err" "$in_place" "$what"

printf '%s\n' one two three >input
each=(bash -c 'while read -r line; do echo "$line: $("$@" | tr "\n" " ")"; done' bash)
for script in "$file" "$pipe"; do
    echo "- a script that starts a job for each line of a list: $script"
    fed "$script" "${each[@]}" "$cairn" run --named-state --quiet -n 1 --dir "$room/dir" -- cat
    printf '%s\n' 'one: two three ' 'two: three ' 'three: ' | cmp -s - "$out" || show=$out fail "a list: another output"
done

echo "- standard input is closed"
fed 'exec "$@" <&-' "$cairn" run --named-state --quiet -n 1 --dir "$room/dir" -- cat
expect_code 0 "closed input"
[ ! -s "$out" ] || show=$out fail "closed input: something was read"

# The command itself holds the pipe open.
mkfifo fifo
open='exec <>fifo; cat "$0" >&0; "$@" && read -r line && echo "left: $line"'
what="a pipe that stays open is read, but not consumed"
echo "- $what"
fed "$open" "$cairn" run --named-state --quiet -n 1 --dir "$room/dir" -- head -n 2
expect_code 0 "$what"
[ "$(xargs <"$out")" = "one two left: one" ] || show=$out fail "$what: another output"
rm -rf dir
echo "7 seven" >input
killed "a pipe that stays open, and a spare" "$open" --spares 1
expect_text "$err" "$in_place" "$what"

what="an endless writer, and a job that does not read"
echo "- $what"
fed 'seq inf | { "$@" && read -r line && echo "left: $line"; }' "$cairn" run --named-state --quiet -n 1 \
    --dir "$room/dir" -- sleep 0.5
expect_text "$out" '^left: 1$' "$what"
[ "$(stat -c %s dir/standard-input/*/stdin)" -le $((1 << 20)) ] || fail "$what: more than a pipe was copied"

what="a writer that begins after the job, with more than is read ahead"
echo "- $what"
fed '{ until [ -e begun ]; do sleep 0.05; done; seq 2000000; } | "$@"' "$cairn" run --quiet -n 1 --dir "$room/dir" -- \
    sh -c ': >begun; cksum'
expect_text "$out" "^$(seq 2000000 | cksum)\$" "$what"
[ "$(find dir/standard-input -name stdin | wc -l)" -eq 1 ] || fail "$what: the copy of the earlier run is left"
report
