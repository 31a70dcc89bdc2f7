#!/usr/bin/env bash
# A stopped job script is copied and moved with its working directory. It has the old path in its
# variables, for an unfinished step and for those that start afterwards.
plain_environment=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source-path=SCRIPTDIR source=../transparent/moved.bash
. "$(dirname "$0")/../transparent/moved.bash"

write_job <<'END'
top=$PWD
exec 3>>"$top/progress"
mkdir "$top/sub" "$top/tmp" && echo kept >"$top/tmp/early" && echo "localhost slots=2" >hosts
scratch=$(mktemp -d) && echo outside >"$scratch/file"
printf '#!/bin/sh\n%s\n' 'exec >>"$1/rank.$OMPI_COMM_WORLD_RANK"; echo "$2 begins in ${PWD##*/}"' \
    'until [ -e "$3/$2" ]; do sleep 0.1; done; echo "$2 ends"' >rank && chmod +x rank
for step in 1 2 3; do
    mpirun -n 2 --hostfile "$top/hosts" -wdir "$top/sub" "$top/rank" "$top" $step "$1"
    echo "step $step: $?" >&3
    read -r <"$top/late"
done
cat "$top/tmp/early" "$scratch/file" >"$top/result"
rm -r "$scratch"
END
gates=$room/gates
mkdir "$gates"

has_begun() {
    [ "$(cat "$work"/rank.* | grep -c "^$1 begins")" = 2 ]
}

expect_result() {
    finish
    expect_code 0 "$what"
    expect_lines "$work/result" "$what: the result" kept outside
    for rank in 0 1; do
        printf '%s begins in sub\n%s ends\n' 1 1 2 2 3 3 | diff - "$work/rank.$rank" || fail "$what: rank $rank"
    done
}

what="a copy, beside its stopped original"
echo "- $what"
user 'mkdir case; echo >case/late'
at case
begin_transparent --script --interval off -- "$job" "$gates"
await "step 1" has_begun 1
stop_and_keep_output
user 'mkdir copy; tar --format=gnu -C case -c . | tar -x -C copy'
describe "$cases/case" >"$room/before"
at copy
expect_verified
begin_resume
await_step 1 2
: >"$gates/1"
await "step 2" has_begun 2
in_step 2 kill_program 1
await_step 2 2
kill_script
expect_untouched "$cases/case"

what="the original, while the copy uses their temporary file"
echo "- $what"
copy=$pid
at case
out=$room/out.original err=$room/err.original
begin_resume && finish
expect_code 66 "$what"
expect_text "$err" 'another copy of this run is running on this host, and both need the temporary file' "$what"
pid=$copy out=$room/out err=$room/err
at copy
stop_and_keep_output

what="a second move, with a link under the first name, and a deleted log"
echo "- $what"
user 'mv case original; mv copy moved; ln -s moved case; rm moved/progress'
at moved
begin_resume && finish
expect_code 66 "$what"
expect_text "$err" 'progress was removed.*add --force' "$what"
begin_resume --force
: >"$gates/2"
await "step 3" has_begun 3
expect_text "$err" 'warning: .*progress is gone; the program has it open, so it is made anew' "$what"
stop_and_keep_output

what="a third move, without the link, by the repeated command"
echo "- $what"
user 'rm case; mv moved last'
at last
expect_verified
user 'echo "# edited" >>last/late'
run_transparent --script --interval off -- "$job" "$gates"
expect_code 2 "$what, with a changed input"
expect_text "$err" ' late' "$what, with a changed input"
user 'echo >last/late'
: >"$gates/3"
begin_transparent --script --interval off -- "$job" "$gates"
expect_result
expect_lines "$work/progress" "$what: the log" 'step 2: 0' 'step 3: 0'

what="the original, afterwards"
echo "- $what"
at original
begin_resume
expect_result
expect_lines "$work/progress" "$what: the log" 'step 1: 0' 'step 2: 0' 'step 3: 0'
[ "$(ls "$cases")" = $'last\noriginal' ] || fail "$what: the runs have left $(ls "$cases")"
expect_none_left "$what"
report
