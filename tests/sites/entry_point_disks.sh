#!/usr/bin/env bash
# What a new container does about disks that are doubtful, changed or gone.
# covers: src/transparent/journal src/foundation/rundir/disks.c src/foundation/rundir/input_files
# covers: src/transparent/companion/outputs.c
# shellcheck disable=SC2016 # the commands are for the job's shell
# shellcheck source=tests/sites/entry_point_common.sh
. "$(dirname "$0")/entry_point_common.sh"

cat >"$app/phases" <<'END'
for command; do
    eval "$command" || exit
    echo "at $((++phase))"
    until [ -e "/gates/$phase" ]; do sleep 0.05; done
done
END
build_image

# start_job COMMAND...: each is a phase. Returns after the first.
start_job() {
    job=(cairn --interval off bash /app/phases "$@")
    start "${job[@]}"
    reach_inside 1
}

expect_table() {
    [ "$(xargs <"$room/results/table")" = "$1" ] || fail "$what: the table is not '$1'"
}

kill_after_first_row() {
    host=first start_job true 'echo row >>/results/table'
    snapshot_inside && reach_inside 2 && end_by KILL
    records=$(echo "$room/work"/cairn-*/transparent/*/journal/disks)
}

afresh "a journal of an earlier release has no records of disks" 65534
kill_after_first_row
rm -r "$records"
run_to_end "${job[@]}"
expect_code 66 "$what"
expect_text "$err" 'changed /results/table on host first .* or a clone' "$what"
host=first run_to_end "${job[@]}"
expect_code 0 "$what"
expect_table row

afresh "nothing shows that a disk is more than a clone" 65534
kill_after_first_row
rmdir "$records"/*/*
run_to_end "${job[@]}"
expect_code 66 "$what"
expect_text "$err" 'changed /results/table on host first .* or a clone' "$what"
echo other >"$room/results/table" && touch -d yesterday "$room/results/table"
run_to_end "${job[@]}"
expect_code 0 "$what"
expect_table 'other row'

afresh "an input on the second volume has changed" 65534
echo 1 >"$room/results/input" && chown "$user" "$room/results/input"
start_job 'cat /results/input' && end_by TERM
echo 2 >"$room/results/input"
run_to_end "${job[@]}"
expect_code 2 "$what"
expect_text "$err" '/results/input has changed' "$what"

afresh "a temporary log on a volume is made anew by one rollback, and shortened by the next" 65534
start_job 'mkdir /results/tmp && echo 1 >>/results/tmp/log' 'echo 2 >>/results/tmp/log' \
    'cp /results/tmp/log /results/table && rm /results/tmp/log'
snapshot_inside && reach_inside 3 && end_by KILL
rm "$room/gates/2"
start "${job[@]}"
until_true 60 grep -q 2 "$room/results/tmp/log" || give_up "$what: the log does not come back"
first_process=$(pgrep -P "$pid") && end_by KILL
run_to_end "${job[@]}"
expect_code 0 "$what"
expect_table '1 2'

afresh "the job removes a file of the image" 65534
start_job 'rm ~/early' && end_by TERM
expect_text "$err" 'warning: .*removes or moves /home/job/early' "$what"

afresh "the job removes a file of the image that an earlier container has changed" 65534
start_job 'echo more >>~/early' 'rm ~/early' && end_by TERM
start "${job[@]}" && reach_inside 2 && end_by TERM
expect_text "$err" 'warning: .*removes or moves /home/job/early' "$what"

afresh "the job changes the mode of a directory of the image, and a file through a link" 0
start_job 'chmod 700 /app && ln ~/early ~/link && echo more >>~/link' 'cat ~/early >/results/table' && end_by TERM
expect_text "$err" 'warning: .*changes the mode of /app' "$what"
run_to_end "${job[@]}"
expect_table 'of the image more'
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: the job had removed or changed /app' "$what"

afresh "the working directory is on no volume" 65534
directory=/home/job run_to_end cairn true
expect_text "$err" 'warning: .* is on no volume' "$what"

afresh "the root is read-only" 65534
options=(--remount-ro /)
start_job true 'echo row >>/results/table' && end_by TERM
run_to_end "${job[@]}"
expect_table row
options=()

afresh "a file in the layer is too large for a copy" 65534
job=(env CAIRN_TEMPORARY_SIZE=1 cairn --interval off bash /app/phases
    'head -c 2M /dev/urandom | tee /results/large >~/large')
start "${job[@]}" && reach_inside 1 && end_by TERM
expect_text "$err" 'warning: .*snapshots lack /home/job/large:' "$what"
run_to_end "${job[@]}"
expect_code 66 "$what"
expect_text "$err" '/home/job/large is missing' "$what"

afresh "a cache is on a disk that ends with the container" 65534
options=(--perms 0777 --tmpfs /home/job)
start_job 'mkdir ~/.cache && echo 1 >~/.cache/sums' && end_by TERM
run_to_end "${job[@]}"
expect_code 0 "$what"
expect_text "$err" 'warning: .*/home/job/.cache/sums is gone' "$what"
report
