#!/bin/bash
# The temporary files of a script and of its steps come back at a resume, whether their directory
# was cleaned or not. What cannot come back refuses the resume. tests/cluster has other hosts.
readme_form=yes
# shellcheck source=tests/mpi/script/scratch.bash
. "$(dirname "$0")/scratch.bash"

scratch=$room/state/tmp/job
command=(--interval off -- "$job" "$gates" "$scratch")

clean() {
    rm -rf "${scratch%/*}"
}

# expect_refusal PATTERN
expect_refusal() {
    run_transparent "${command[@]}"
    expect_code 66 "$what"
    expect_text "$err" "$1" "$what"
}

copies_kib() {
    du -sk "$dir"/transparent/*/journal/scratch | cut -f1
}

afresh "without Cairn"
touch "$gates"/{1..6}
run "${as_user[@]}" "$job" "$gates" "$scratch"
keep_reference

afresh "cleaned before, between, within and after steps"
begin_transparent "${command[@]}"
reach 1 && stop_job && clean
begin_transparent "${command[@]}"
reach 2 && lose_job && clean # the script's snapshot is older than the step's files
mkdir -p "$scratch" && echo mine >"$scratch/input" && give "${scratch%/*}"
expect_refusal "$scratch/input on .* is not the job's"
[ "$(cat "$scratch/input")" = mine ] || fail "$what: the foreign file was changed"
clean
begin_transparent "${command[@]}"
reach 3 && save_step 2
reach 4 && lose_job && clean
begin_transparent "${command[@]}"
reach 5 && stop_job && clean
begin_transparent "${command[@]}"
reach 6 && stop_job && clean
[ "$(copies_kib)" -lt 1000 ] || fail "$what: DIR has copies of removed files"
begin_transparent "${command[@]}"
expect_completion
[ ! -e "$scratch" ] || fail "$what: the trap has not removed the directory"

afresh "beyond the limit"
export CAIRN_TEMPORARY_SIZE=1
begin_transparent "${command[@]}"
reach 2
await_text "$err" "snapshots lack $scratch/of.[01]/large: .* raise CAIRN_TEMPORARY_SIZE"
stop_job
mv "$scratch/of.1/large" "$room/state/"
expect_refusal "$scratch/of.1/large is missing"
mv "$room/state/large" "$scratch/of.1/"
begin_transparent "${command[@]}"
reach 3 && save_step 2
unset CAIRN_TEMPORARY_SIZE

what="not cleaned, and a rank fails after the resume"
echo "- $what"
reach 4 && lose_job
begin_transparent "${command[@]}"
reach 5 && in_step 2 kill_program 1
await_step 2 3
expect_completion
expect_no_text "$err" warning "$what" # the killed step's files are proven to be its own

afresh "a killed step, files from outside, and the site's directory"
write_job <<'EOF'
gates=$1 scratch=$2
. "$gates/../pause"
mkdir "$scratch" "$scratch/of-$SLURM_JOB_ID"
mpirun -n 1 sh -c 'echo killed >"$0/left"; exec sleep 1000' "$scratch" 2>/dev/null &
until [ -s "$scratch/left" ]; do sleep 0.05; done
kill -KILL $! && wait $! 2>/dev/null
if command -v mpiexec.mpich >/dev/null; then # the supervisor writes these files
    mpiexec.mpich -n 2 -outfile-pattern "$scratch/out.%r" echo output
else
    echo output | tee "$scratch/out.0" >"$scratch/out.1"
fi
pause 1
find "$scratch" -type f | sort | xargs cat >"$TMPDIR/all" && cp "$TMPDIR/all" result
EOF
mkdir -p "$room/state/tmp/site" && give "$room/state/tmp"
SLURM_JOB_ID=4711 TMPDIR=$room/state/tmp/site begin_transparent "${command[@]}"
reach 1 && await "the end of the step" step_has_ended 1
echo unproven >"$scratch/outside" && echo "the job's" >"$scratch/of-4711/outside" && give "$scratch"
stop_job && clean && touch "$gates/1"
[ "$(stat -c %a "$dir"/transparent/*/journal/scratch)" = 700 ] || fail "$what: others can read the copies"
run_transparent "${command[@]}"
expect_code 88 "$what"
expect_lines "$work/result" "$what" killed output output "the job's"
expect_text "$err" "NOT EXACT: the job has used $scratch, which should have a temporary file" "$what"
report
