#!/usr/bin/env bash
# A stopped run of two ranks is moved and copied with its working directory, as an ordinary user's.
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../steps.bash
. "$(dirname "$0")/../steps.bash"
# shellcheck source-path=SCRIPTDIR source=../moved.bash
. "$(dirname "$0")/../moved.bash"
options=(-n 2 --interval off)

expect_result() {
    open_gates
    finish
    collect_output
    expect_code 0 "$what"
    diff "$room/reference.out" "$room/shown" || fail "$what: the output differs"
    diff -r -x D "$room/reference" "$work" || fail "$what: the files differ"
}

make_reference 2

afresh "- another case takes the name, and a spare a rank"
user 'mkdir -p top/case'
at top/case
begin_transparent "${options[@]}" --spares 1 -- "${steps[@]}"
reach 1
stop_and_keep_output
user 'mv top/case first; mkdir top/case; echo other >top/case/log.0'
describe "$cases/top/case" >"$room/before"
at first
expect_verified
begin_resume --spares 1
reach 2
kill_program 1
await_recoveries 1
expect_text "$notes" 'recovered in place' "$what"
reach 3
take_snapshot
expect_no_text "$err" 'warning' "$what"
expect_untouched "$cases/top/case"

what="the old path is removed under the running job"
echo "- $what"
user 'rm -r top'
await_recoveries 2
reach 4
kill_job
collect_output

what="plain tar of a killed run, whose old path is gone with its parent"
echo "- $what"
user 'mkdir second; tar --format=gnu --warning=no-file-ignored -C first -c . | tar -x -C second; rm -r first'
at second
expect_verified
begin_transparent "${options[@]}" -- "${steps[@]}"
reach 5
stop_and_keep_output
expect_no_text "$err" 'warning' "$what"
[ "$(ls "$cases")" = second ] || fail "$what: the run has left $(ls "$cases")"

what="a host without namespaces"
echo "- $what"
at second
# shellcheck disable=SC2016 # for the inner shell
as_user+=(unshare --user --map-current-user --keep-caps sh -c 'echo 0 >/proc/sys/user/max_user_namespaces &&
    exec setpriv --inh-caps=-all --ambient-caps=-all "$@"' sh)
begin_resume && finish
expect_code 66 "$what"
cure=$(sed -n 's/.*allows no user namespace.*by a link: //p' "$err")
user "${cure:-false}"
begin_resume
reach 6
stop_and_keep_output

what="a copy and its original at once, where the old paths cannot be created"
echo "- $what"
user 'rm -r top; mkdir new; mv second new/third; cp -a --no-preserve=links new/third new/copy; chmod a-w .'
cp "$room/shown" "$room/shown.before"
at new/third
begin_resume
await_text "$notes" 'restarted from snapshot'
original=$pid out=$room/out.copy err=$room/err.copy
at new/copy
begin_resume
await_text "$notes" 'restarted from snapshot'
expect_result
cp "$room/shown.before" "$room/shown"
pid=$original out=$room/out err=$room/err
at new/third
expect_result
expect_deaths 0 "$what"
user 'chmod u+w .'

afresh "- ranks share memory after a move into a subdirectory"
user 'mkdir windows; touch windows/wait.middle'
at windows
begin_transparent "${options[@]}" -- "$(reachable "$tools/plain_windows")" 4 2
await_text "$out" '^round 2$'
stop_and_keep_output
user 'cd windows; mkdir inner; mv D inner'
at windows/inner
begin_resume && finish
expect_code 0 "$what"

afresh "- copies that would write the same file are refused"
user 'mkdir shares'
at shares
export CAIRN_TEMPORARY_SIZE=0 # the file would be a temporary one, of which each gets its own
begin_transparent -n 1 --interval off -- sh -c "exec >>../common; echo begins; until [ -e $gates/1 ]; do sleep 0.1; done"
await_text "$cases/common" begins
stop_and_keep_output
user 'cp -a shares sharer; cp -a shares/D shares/other'
run "${as_user[@]}" "$cairn" resume other
expect_code 66 "a copy of DIR alone"
expect_text "$err" 'this journal is a copy of .*add --force' "a copy of DIR alone"
at sharer
open_gates
for _ in 1 2; do
    begin_resume && finish
    expect_code 66 "a file outside"
    expect_text "$err" "common is outside the working directory.*Remove the other copy's DIR" "a file outside"
done
user 'rm -r shares/D'
begin_resume && finish
expect_code 0 "a file outside, without the original"
expect_none_left "$what"
report
