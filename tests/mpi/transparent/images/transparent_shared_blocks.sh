#!/bin/bash
# By default a large image shares its unchanged blocks with earlier snapshots, if they are at least
# half of it. Without hard links, or with --no-incremental, snapshots are whole.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/steps.bash
. "$(dirname "$0")/../steps.bash"
make_reference 2
# Rank 0 is small. Rank 1 has 66 MiB, and rewrites two thirds of them after phase 2.
steps+=("1@0:memory=22" "1@0:scratch=44" "1@2:scratch=44")

newest_path() {
    printf '%s/snapshots/%06d' "$dir" "$(newest_snapshot)"
}

# expect_links COUNT WHEN: the newest snapshot links so many older files.
expect_links() {
    local links
    links=$(find "$(newest_path)" -name 'older-*.h5' | wc -l)
    [ "$links" -eq "$1" ] || fail "$what, $2: $links files are linked instead of $1"
}

# begin_resume OPTION...
begin_resume() {
    : >"$out" && : >"$err"
    "${as_user[@]}" "$cairn" resume "$dir" "$@" >"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

afresh "the default"
begin_transparent -n 2 --spares 1 --interval off -- "${steps[@]}"
reach 1 && take_snapshot
first=$(newest_path)
reach 2 && take_snapshot
expect_links 1 "little has changed"
[ "$(find "$(newest_path)" -samefile "$first/process-000001.h5" | wc -l)" -eq 1 ] ||
    fail "$what: the linked file is not that of the large rank"
(($(stat -c %s "$(newest_path)/process-000001.h5") * 10 < $(stat -c %s "$first/process-000001.h5"))) ||
    fail "$what: the second snapshot has written more than a tenth of the first"
reach 3 && take_snapshot
expect_links 0 "most has changed"
kill_program 1 && await_recoveries 1
reach 4 && stop_run "$dir"
expect_links 1 "on a spare"

what="damage to a shared block"
cp -R "$dir" "$room/state/copy" && give "$room/state/copy"
shared=$(find "$(newest_path)" -name 'older-*.h5')
printf 'damaged!' | dd of="$shared" bs=1 seek=$(($(stat -c %s "$shared") / 2)) conv=notrunc status=none
begin_resume && finish
expect_code 66 "$what"
expect_text "$err" 'checksum does not match' "$what"

what="a copy of DIR without the links"
rm -r "$dir" && mv "$room/state/copy" "$dir"
run "${as_user[@]}" "$cairn" prune --keep 1 "$dir"
expect_code 0 "$what: prune"
run "${as_user[@]}" "$cairn" verify "$dir"
expect_code 0 "$what: verify"
begin_resume
expect_completion

afresh "no hard links"
plain_user=("${as_user[@]}")
as_user+=("LD_PRELOAD=$(reachable "$tools/preload_faulty_dir.so")" "FAULTY_DIR=$dir/snapshots" FAULT=link)
begin_transparent -n 2 --files host --interval off -- "${steps[@]}"
as_user=("${plain_user[@]}")
reach 1 && take_snapshot && take_snapshot
expect_links 0 "little has changed"
expect_completion
expect_unsaid 'hard link' "$what"

# await_step LIFE: the ranks of the script's step compute.
await_step() {
    dir=$dir/steps/000001 await "the step" has_computed "$1"
}

afresh "a step, with one file for both ranks"
printf '#!/bin/sh\nmpirun --oversubscribe -n 2 %s\n' "${steps[*]}" >"$room/job.sh" && chmod a+rx "$room/job.sh"
begin_transparent --script --files host --interval off -- "$room/job.sh"
reach 1 && stop_run "$dir"
begin_resume && await_step 2 && stop_run "$dir"
dir=$dir/steps/000001 expect_links 1 "by default"
begin_resume --incremental --no-incremental && await_step 3 && stop_run "$dir"
dir=$dir/steps/000001 expect_links 0 "--no-incremental"
for launch in 4 5; do
    begin_resume && await_step "$launch" && stop_run "$dir"
done
dir=$dir/steps/000001 expect_links 0 "it is remembered"
report
