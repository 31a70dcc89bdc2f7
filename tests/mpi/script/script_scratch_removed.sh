#!/bin/bash
# A step takes away what its next launch needs: its working directory, its program, or a directory
# above TMPDIR. These hold temporary files. The job is killed, and must resume.
# wide
# covers: src/transparent/journal/temporary/scratch src/command/supervisor/translation
readme_form=yes
# shellcheck source=tests/mpi/script/scratch.bash
. "$(dirname "$0")/scratch.bash"

cat >"$room/remover" <<'EOF'
set -e
gates=$1 results=$2 files=$3
. "$gates/../pause"
echo step >>"$files/part"
pause 1
cat mark "$files/part" >"$results/result"
eval "$4"
pause 2
EOF
chmod a+r "$room/remover"

write_job <<'EOF'
set -e
gates=$1 results=$PWD place=$2 files=$3
mkdir -p "$place" "$files" && cd "$place"
cp "$BASH" program && echo mark >mark
echo script >"$files/part" && head -c "$4" /dev/zero >"$files/large"
mpirun -n 1 ./program "$gates/../remover" "$gates" "$results" "$files" "$5"
echo end >>"$results/result"
EOF

make_site() {
    "${as_user[@]}" mkdir -p "$site"
}

# resumes WHAT WORKDIR FILES BYTES REMOVAL: TMPDIR is $site, and the command $prolog precedes the
# resume. With $unsaved the step has no snapshot.
resumes() {
    [[ $1 == *$section* ]] || return 0
    afresh "$1" && make_site
    local command=(--interval off -- "$job" "$gates" "${@:2}")
    TMPDIR=$site CAIRN_TEMPORARY_SIZE=4 begin_transparent "${command[@]}"
    reach 1
    [ -n "${unsaved-}" ] || save_step 1
    reach 2 && lose_job
    "${prolog:-true}"
    touch "$gates/2"
    TMPDIR=$site CAIRN_TEMPORARY_SIZE=4 run_transparent "${command[@]}"
    expect_code 0 "$what"
    expect_no_text "$err" warning "$what"
    expect_lines "$work/result" "$what" mark script step end
}

section=${1-}
large=5000000
site=$room/state/tmp/user/job
resumes "its directory, with an omitted file" "$site/a" "$site/a" $large "rm -r $site/a"
resumes "its output directory" "$work/a" "$work/a/tmp" 1 "rm -r $work/a"
unsaved=yes resumes "its directory, before any snapshot" "$work/a" "$work/a/tmp" 1 "rm -r $work/a"
resumes "its directory, and an output directory" "$site/a" "$work/a/tmp" 1 "rm -r $site/a $work/a"
prolog=make_site resumes "a temporary directory above TMPDIR" "$work" "$site" $large "rm -r ${site%/*}"
prolog=make_site resumes "a move of TMPDIR, which the site makes again" "$work" "$site" 1 "mv $site $work/moved"
site=$work/a/scratch
resumes "an output directory above TMPDIR" "$work" "$site" 1 "rm -r $work/a"
resumes "a move of a directory above TMPDIR" "$work" "$site" 1 "mv $work/a $work/b"

what="a step rolls back before the copies, and before the script"
if [[ $what == *$section* ]]; then
    afresh "$what" && make_site
    write_job <<'END'
gates=$1
. "$gates/../pause"
echo script >"$TMPDIR/data"
mpirun -n 1 bash -c 'gates=$0; . "$gates/../pause"; head -c 2000000 /dev/zero >log
    echo step | dd of="$TMPDIR/data" conv=notrunc status=none; pause 1; pause 3' "$gates" &
until [ -e "$gates/1" ]; do sleep 0.02; done
exec 3<log
mpirun -n 1 true 3<&- # this saves the script, but not the first step
pause 2
wait
wc -c <log >result
END
    TMPDIR=$site begin_transparent --interval off -- "$job" "$gates"
    reach 1 && reach 2
    exec 9<"$site/data"
    lose_job
    touch "$gates"/{2,3}
    TMPDIR=$site run_transparent --interval off -- "$job" "$gates"
    expect_code 0 "$what"
    expect_lines "$work/result" "$what" 2000000
    [ /proc/$$/fd/9 -ef "$site/data" ] || fail "$what: a copy has replaced a file that could roll back"
fi
report
