#!/usr/bin/env bash
# timeout: 120
# sbatch, scancel and scontrol take effect at most once, whatever happens to the script.
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

# The mocks must be executables of these names. Each appends its arguments to $calls.
mkdir "$room/slurm"
cc -xc -o "$room/slurm/sbatch" - <<'EOF' || skip "no C compiler"
#include <stdlib.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    setenv("name", argv[0], 1);
    setenv("first", argc > 1 ? argv[1] : "", 1);
    return execl("/bin/sh", "sh", "-c", getenv("mock"), NULL);
}
EOF
cp "$room/slurm/sbatch" "$room/slurm/scancel"
cp "$room/slurm/sbatch" "$room/slurm/scontrol"
export PATH=$room/slurm:$PATH calls=$room/calls open=$room/open
install -m 666 /dev/null "$calls"
# shellcheck disable=SC2016,SC2089,SC2090 # for the mock's shell
export mock='
    [ "$first" != show ] || exec echo shown
    [ -n "$first" ] || first=$(cat)
    [ -n "$first" ] || { echo "sbatch: error: Batch script is empty!" >&2; exit 1; }
    echo "$name $first $COLOR ${PWD##*/}" >>"$calls"
    [ "$first" != hangs ] || exec sleep 900
    [ "$name" != scancel ] || { echo "no such job" >&2; exit 3; }
    echo "job $first"'

what="a rollback"
write_job <<'EOF'
export COLOR=red
printf 'a\nb\n' | while read -r name; do sbatch "$name"; done
scontrol show job
scontrol Upd
scancel 1 2>&1; echo "status $?"
id=$(sbatch <<<piped)
echo "$id"
until [ -e "$open" ]; do sleep 0.2; done
sbatch hangs; echo "status $?"
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" "job piped"
kill_script
open_ranks
await_text "$calls" hangs
kill_job
cp "$out" "$room/earlier"

what="a crash during sbatch"
run_transparent --script --interval off -- "$job"
expect_code 88 "$what"
expect_text "$err" 'NOT EXACT: sbatch was interrupted, and may or may not have taken effect' "$what"
expect_text "$out" '^status 1$' "$what"
expect_lines "$room/earlier" "the output" "job a" "job b" shown "job Upd" "no such job" "status 3" "job piped"
expect_lines "$calls" "the effects" {"sbatch "{a,b,piped,hangs},"scontrol Upd","scancel 1"}" red work"

what="no space for a snapshot of the script"
if small_disk 64m; then
    fresh
    : >"$calls"
    chmod 777 "$room/small"
    write_job <<<"until [ -e '$room/full' ]; do sleep 0.2; done; sbatch late; echo status \$?"
    dir=$room/small/run begin_transparent --script --interval off -- "$job"
    dir=$room/small/run await_step 0
    fallocate -l "$(($(df --output=avail "$room/small" | tail -n 1) - 200))K" "$room/small/filler"
    : >"$room/full"
    finish
    expect_code 73 "$what"
    rm "$room/small/filler"
    dir=$room/small/run run_transparent --script --interval off -- "$job"
    expect_lines "$out" "$what" "job late" "status 0"
    expect_lines "$calls" "$what" "sbatch late  work"
fi

# Commands are the cheapest steps, so this also tests the stand-in's protocol at random instants.
what="many at once, with snapshots and kills all the time"
fresh
: >"$calls"
rm -f "$open" # the script must not end before the last kill
write_job <<'EOF'
for lane in a b c d; do
    for ((i = 0; i < 8; i++)); do sbatch <<<"$lane$i" || echo failed; done >"$lane" &
done
wait
until [ -e "$open" ]; do sleep 0.2; done
cat a b c d
EOF
begin_transparent --script --interval 0.05 --restarts 20 -- "$job"
for count in 2 10 18; do
    await_text "$calls" . $((count + RANDOM % 8))
    kill_script
done
open_ranks
finish
expect_code 0 "$what"
expect_lines "$out" "$what: the output" "job "{a,b,c,d}{0..7}
expect_lines "$calls" "$what: the effects" "sbatch "{a,b,c,d}{0..7}"  work"
report
