#!/usr/bin/env bash
# `cairn COMMAND`: what runs, how often and in which DIR; how it resumes; and what is never run.
in_memory=yes
. "$(dirname "$0")/../script/common.sh"
export PATH=${cairn%/*}:$PATH

# typed ARG...: `cairn ARG...` to its end.
typed() {
    run "${as_user[@]}" cairn "$@"
}

# on_terminal LINE: begins a line of the shell. Its screen is $out.
on_terminal() {
    begin "${as_user[@]}" SHELL=/bin/sh script --quiet --flush --return --command "$1" /dev/null
    show=$out
}

# advice TEXT FILE: the command that follows this text in a message.
advice() {
    sed -n "s/.*$1//p" "$2" | tr -d '\r'
}

expect_freed() {
    local left
    left=$(find "$dir" -name '*.h5' -o -name mapped -o -name consensus -o -name journal -o -path '*/copies/*')
    [ -z "$left" ] || fail "$what: the finished run has left $left"
}

# Each process notes its start, and then waits for open_ranks.
write_scripts() {
    local name
    fresh
    rm -f "$room/open"
    for name in "$@"; do
        echo "echo \$\$ >>started-$name; $gated" >"$work/$name"
    done
    give "$work"
}

what="a launcher"
echo "- $what: the message of a stop has the line, which resumes; no command needs DIR"
write_scripts a.sh
dir=$work/cairn-a.sh
on_terminal "cairn --start-over --grace $patience mpirun -n 2 sh a.sh"
await_text "$out" 'a.sh begins' 2
for command in snapshot status list show verify; do
    "${as_user[@]}" cairn "$command" >"$room/said" 2>&1 || show=$room/said fail "$what: cairn $command"
done
stop_run
line=$(advice 'To resume: ' "$out")
number=$(advice 'stopped at snapshot ' "$out" | cut -d. -f1)
typed status
expect_text "$out" "^  snapshot  *$number, " "$what"
expect_text "$out" '^  ranks  *2 on 1 host' "$what"
expect_no_text "$out" 'script itself' "$what"
typed list
expect_text "$out" "^\\* 0*$number .* 2 .* yes\$" "$what"
[[ $line == "cairn resume "*cairn-a.sh ]] || fail "$what: the advice is '$line'"
typed --dir "$dir" mpirun -n 1 sh a.sh --start-over
expect_code 2 "$what with other arguments"
expect_text "$err" 'start-over is passed to mpirun' "$what with other arguments"
expect_text "$err" 'holds an unfinished run with different arguments' "$what with other arguments"
open_ranks
on_terminal "$line"
finish
expect_code 0 "$what"
expect_no_text "$out" 'a.sh begins' "$what"
[ "$(grep -c 'a.sh ends' "$out")" -eq 2 ] || fail "$what: two ranks were to end"
expect_freed
typed status
expect_text "$out" finished "$what"
expect_text "$out" 'snapshots have been removed' "$what"
typed list
expect_text "$err" 'the run has finished, and .* removed' "$what"

what="two scripts of one interpreter"
echo "- $what run once, each in its DIR; cairn resume; an earlier default DIR"
write_scripts a.sh b.sh
dir=$work/cairn-b.sh
begin "${as_user[@]}" cairn --grace "$patience" sh b.sh
await_text "$out" 'b.sh begins'
stop_run
# As `cairn run` names it, in all releases.
begin "${as_user[@]}" cairn run --grace "$patience" --transparent -n 1 -- sh a.sh
await_text "$out" 'a.sh begins'
stop_run cairn-sh
typed resume
expect_code 2 "$what"
expect_text "$err" 'several runs here: cairn-b.sh, cairn-sh' "$what"
open_ranks
typed sh a.sh
expect_code 0 "$what"
expect_text "$err" 'resuming the unfinished run in .*/cairn-sh' "$what"
[ ! -e "$work/cairn-a.sh" ] || fail "$what: a second DIR"
rm -r "$work/cairn-sh"
typed resume
expect_code 0 "$what"
expect_text "$err" ": cairn --grace $patience -- sh b.sh\$" "$what"
expect_lines "$out" "$what" 'b.sh begins' 'b.sh ends'
expect_freed
grep -qx 'b.sh ends' "$dir"/transparent/*/output/rank-000000 || fail "$what: the exact output is gone"
typed sh b.sh
expect_code 0 "$what, after the end"
[ "$(wc -l <"$work/started-a.sh") $(wc -l <"$work/started-b.sh")" = "1 2" ] || fail "$what: started too often"

what="a launcher that has failed"
echo "- $what without a snapshot starts anew, also with other arguments"
fresh
typed mpirun -n 1 sh -c 'exit 7'
expect_code 7 "$what"
expect_no_text "$err" 'to resume' "$what"
typed WORD=one mpirun -n 1 sh -c 'echo "$WORD"'
expect_code 0 "$what"
expect_lines "$out" "$what" one

# fails_and_resumes COPIES WORD...: the command fails after a snapshot, until its cause is cured.
fails_and_resumes() {
    local copies=$1 line
    shift
    what="cairn $*"
    echo "- $what fails by itself, keeps its snapshot, and resumes with exact files and output"
    write_scripts a.sh
    cat >"$work/a.sh" <<EOF
#!/bin/sh
echo started >>starts-\$\$; $gated
echo once >>file-\$\$
[ -e '$room/cured' ] || { echo 'no space'; echo 'giving up' >&2; exit 7; }
echo done
EOF
    chmod +x "$work/a.sh"
    rm -f "$room/cured"
    dir=$work/cairn-a.sh
    begin "${as_user[@]}" cairn "$@"
    await_text "$out" 'a.sh begins' "$copies"
    "${as_user[@]}" cairn snapshot >/dev/null 2>&1 || fail "$what: cairn snapshot"
    open_ranks
    finish
    expect_code 7 "$what"
    expect_text "$out" 'no space' "$what"
    expect_text "$err" 'giving up' "$what"
    [ "$1" != mpirun ] || expect_text "$err" 'to resume from snapshot [0-9]+: cairn ' "$what"
    : >"$room/cured"
    "${as_user[@]}" cairn "$@" >>"$out" 2>>"$err" </dev/null || fail "$what: the same line has failed"
    for line in 'a.sh begins' 'a.sh ends' '^done'; do
        [ "$(grep -c "$line" "$out")" -eq "$copies" ] || show=$out fail "$what: '$line' was to come $copies times"
    done
    expect_no_text "$out" 'no space' "$what"
    expect_no_text "$err" 'giving up|differently' "$what"
    [ "$(cat "$work"/starts-* "$work"/file-* | wc -l)" -eq $((2 * copies)) ] || fail "$what: its files are not exact"
    expect_freed
}
fails_and_resumes 2 mpirun -n 2 sh a.sh
fails_and_resumes 1 ./a.sh

what="Cairn's -n"
echo "- $what starts ranks"
cp "$tools/plain_ring" "$work/ring"
typed run -n 2 --dir behind-run -- ./ring 1
cp "$out" "$room/expected"
typed -n 2 ./ring 1
expect_code 0 "$what"
cmp -s "$out" "$room/expected" || fail "$what: another answer"
expect_text "$work/cairn-ring/run.json" '"transparent": ?2' "$what"
dir=$work/cairn-ring expect_freed

what="options that need ranks"
echo "- $what are not ignored in silence"
typed --watch mpi --dir watched ./ring 1
expect_text "$err" 'warning: --watch applies only to the ranks' "$what"
typed --interval local=1 --local "$work" true
expect_code 0 "$what"
expect_text "$err" 'warning: .*local.* applies only to the ranks' "$what"
typed --watch mpi sh -c 'mpirun -n 1 true'
expect_no_text "$err" 'applies only' "$what"

what="a program that links Cairn"
echo "- $what runs as under cairn run"
cp "$jobs/heat" "$work/"
typed mpirun -np 3 --bind-to none ./heat --steps 10
expect_code 0 "$what"
expect_text "$work/cairn-heat/invocation.json" '"ranks": ?3' "$what"
expect_text "$work/cairn-heat/invocation.json" 'mpirun-args=--bind-to none"' "$what"
typed mpirun --host localhost:3 ./heat --steps 10
expect_code 2 "$what, without -n"
expect_text "$err" 'the number of ranks with -n' "$what, without -n"
typed mpirun -n 1 ./heat --steps 10 : -n 1 true
expect_code 2 "$what, beside another"
expect_text "$err" 'only this program' "$what, beside another"

what="cairn behind the launcher"
echo "- $what"
fresh
run "${as_user[@]}" mpirun --oversubscribe -n 2 cairn touch file
expect_code 2 "$what"
expect_text "$err" 'Put it first: cairn mpirun -n 2 touch' "$what"
[ ! -e "$work/file" ] || fail "$what: the command has run"

what="words that look like commands"
echo "- $what run only after --; a script needs its x bit, but no ./"
fresh
begin tail -f /dev/null
touch "$work/file"
for words in "kill $pid" "rm file" "ls file" "ps" "--quiet rm file" "A=1 rm file" "lsit"; do
    # shellcheck disable=SC2086 # several words
    run env -C "$work" cairn $words
    expect_code 2 "cairn $words"
    expect_text "$err" 'did you mean cairn (stop|ls|list)\?|not the directory of a run|no operands|put -- before' \
        "cairn $words"
done
still_lives "$pid" && [ "$(ls "$work")" = file ] || fail "$what: one has acted"
kill "$pid"
typed -- rm file
expect_code 0 "$what"
[ ! -e "$work/file" ] || fail "$what: cairn -- rm has not run"
printf '#!/bin/sh\ncairn mpirun -n 1 echo ran\n' >"$work/job.sh"
typed job.sh
expect_code 2 "a script"
expect_text "$err" 'job.sh: is not executable \(chmod \+x' "a script"
chmod +x "$work/job.sh"
typed job.sh
expect_lines "$out" "a script" ran
[ -e "$work/cairn-job.sh/steps/000001/result" ] || fail "a script: its own cairn mpirun is not its step"

what="the run of cairn sbatch"
echo "- $what needs no DIR either"
mkdir -p "$work/.cairn" "$work/cairn-job.sh/batch" && mv "$work/cairn-job.sh" "$work/.cairn/17"
ln -s 17 "$work/.cairn/18" && give "$work"
rm -r "$work/cairn-rm"
typed status
expect_text "$out" finished "$what"
typed list
expect_code 0 "$what"
typed sbatch --resume -N 2
expect_text "$err" '\.cairn/17: no job of `cairn sbatch` has started here' "$what"
expect_none_left "the end"
report
