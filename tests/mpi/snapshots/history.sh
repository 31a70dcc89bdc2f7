#!/usr/bin/env bash
# timeout: 300
# A DIR that has lost files, or has files of a newer Cairn: no intact snapshot is given up, and no
# snapshot number is used twice.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
dir=$room/dir
# The cases resume copies of DIR, whose journal would not reach behind the snapshot that they begin with.
job=("$cairn" run --no-undo-files --dir "$dir" -n 2 --keep 3 --interval off -- "$tools/program_state")

# Launch the job and stop it, which adds one snapshot.
one_snapshot() {
    begin "${job[@]}"
    until_true 15 grep -q 'first step' "$out" || fail "$1: the job does not begin"
    kill -TERM "$pid"
    finish
    expect_code 85 "$1"
}

fresh() {
    rm -rf "$dir"
    cp -a "$room/base" "$dir"
}

checksums() {
    find "$@" -type f | sort | xargs cksum
}

# refused WHAT PATTERN COMMAND...: it ends with 66 and changes no snapshot.
refused() {
    local before
    before=$(checksums "$dir/snapshots")
    run "${@:3}"
    expect_code 66 "$1"
    cat "$out" >>"$err"
    expect_text "$err" "$2" "$1"
    [ "$before" = "$(checksums "$dir/snapshots")" ] || fail "$1: files were changed"
}

one_snapshot "first launch"
cp -a "$dir" "$room/fork"
one_snapshot "second launch"
mv "$dir" "$room/base"
mv "$room/fork" "$dir"
one_snapshot "second launch of a copy"
mv "$dir" "$room/fork"

echo "- commit records are missing"
for also in '' consensus; do
    fresh
    rm -r "$dir"/snapshots/*/snapshot.h5 ${also:+"$dir/$also"}
    one_snapshot "no records $also"
    expect_text "$err" 'snapshot 2: .*commit record was missing' "no records $also"
    expect_text "$err" 'restarted from snapshot 2 ' "no records $also"
    run "$cairn" verify "$dir"
    [ "$(grep -c whole "$out")" -eq 3 ] || show=$out fail "no records $also: not three intact snapshots"
done
rm "$dir/snapshots/000003/snapshot.h5" "$dir/snapshots/000002/snapshot.h5" "$dir/snapshots/000003/process-000001.h5"
one_snapshot "rebuilt twice"
expect_text "$err" 'snapshot 3 not used: .*process-000001.h5' "rebuilt twice"
expect_text "$err" 'restarted from snapshot 2 ' "rebuilt twice"

fresh
rm "$dir/snapshots/000001/snapshot.h5"
run "$cairn" prune --keep 2 "$dir"
[ -f "$dir/snapshots/000001/process-000000.h5" ] || fail "prune has removed intact parts"
rm "$dir/snapshots/000002/snapshot.h5" "$dir/run.json"
refused "no run.json either" 'run.json is missing' "${job[@]}"

fresh
rm "$dir"/snapshots/*/{snapshot.h5,process-000000.h5}
refused "parts are missing too" 'snapshot 2 not used: .*process-000000.h5' "${job[@]}"

fresh
rm -r "$dir/snapshots/000001" "$dir/snapshots/000002/snapshot.h5"
cp "$room"/fork/snapshots/000002/process-*.h5 "$dir/snapshots/000002"
refused "parts of a copy of the run" 'not the parts that were committed' "${job[@]}"

echo "- numbers are not used twice"
for gone in snapshots 'snapshots last-number' 'snapshots consensus run.json'; do
    fresh
    for name in $gone; do
        rm -rf "${dir:?}/$name"
    done
    one_snapshot "without $gone"
    [ "$(committed "$dir")" = 000003 ] || fail "without $gone: the next snapshot is '$(committed "$dir")'"
    [[ $gone == *consensus* ]] || expect_text "$err" 'snapshot 2 was committed, but is no longer in' "without $gone"
done

echo "- files of a newer Cairn"
for file in snapshot.h5 process-000001.h5; do
    fresh
    "$tools/program_newer" "$dir/snapshots/000002/$file" || fail "$file cannot be changed"
    for command in run verify show; do
        words=("$cairn" "$command" "$dir")
        [ "$command" != run ] || words=("${job[@]}")
        refused "$command, newer $file" "000002/$file: written by a newer Cairn" "${words[@]}"
        expect_no_text "$err" 'damage' "$command, newer $file"
    done
    run "$cairn" list --json "$dir"
    expect_text "$out" '"use": "newer format"' "list, newer $file"
done
before=$(checksums "$dir/snapshots/000002")
job=("$cairn" run --dir "$dir" -n 2 --keep 1 --interval off --start-over -- "$tools/program_state")
one_snapshot "a new run beside it"
run "$cairn" prune --keep 1 "$dir"
expect_text "$err" 'snapshot 000002 stays: .*newer Cairn' "prune"
[ "$before" = "$(checksums "$dir/snapshots/000002")" ] || fail "a snapshot of a newer Cairn was pruned"

echo "- local parts of a newer Cairn"
rm -rf "$dir"
mkdir "$room/local"
job=("$cairn" run --dir "$dir" -n 2 --interval "shared=1000,local=0.01" --local "$room/local" -- "$tools/program_state")
begin "${job[@]}"
until_true 15 compgen -G "$room/local/cairn-*/*[1-9]?*" || fail "no local snapshot with a number of 10 or more"
kill -TERM "$pid"
finish
rm -r "$dir/snapshots"
"$tools/program_newer" "$room"/local/cairn-*/*/process-*.h5 || fail "local parts cannot be changed"
before=$(checksums "$room/local")
run "${job[@]}"
expect_code 66 "local parts"
expect_text "$err" 'written by a newer Cairn' "local parts"
run "$cairn" prune --local "$room/local"
[ "$before" = "$(checksums "$room/local")" ] || fail "local parts of a newer Cairn were removed"
report
