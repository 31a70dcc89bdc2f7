#!/usr/bin/env bash
# `cairn ls`, `rm` and `tail`; the run that a command without DIR means; git.
# shellcheck disable=SC2016 # the user's shell expands the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"
# shellcheck source=tests/mpi/run/queue.bash
. "$(dirname "$0")/queue.bash"

section "a failed, a finished and a running run"
typed 'cairn false; cairn --trace seq 20'
stopped 1 'cairn mpirun -n 1 ./sim 1'
typed 'cairn ls'
expect_text "$out" '^cairn-false +failed .* false$' "$what"
expect_text "$out" '^cairn-seq +finished .* KiB +seq 20$' "$what"
expect_text "$out" '^cairn-sim +stopped .* MiB +mpirun -n 1 ./sim 1$' "$what"
typed 'cd / && cairn ls --all --json | tr -d " \n"'
expect_text "$out" "\"dir\":\"[^\"]*/cairn-sim\",\"state\":\"stopped\",\"command\":\\[\"mpirun\"" "$what"
if command -v git >/dev/null; then
    typed 'touch cairn-sim/mine; git init -q . && git add -An cairn-*; rm cairn-sim/mine'
    [ "$(<"$out")" = "add 'cairn-sim/mine'" ] || show=$out fail "$what: git"
fi
typed 'cairn resume'
expect_case 1 "$out" 1
typed 'cairn tail -n 8 cairn-seq'
expect_count "$out" '' 8
expect_text "$out" '^20$' "$what"
running 2 'cairn sh -c "echo first; ./sim 2" >printed'
typed 'cairn rm -f cairn-sh'
expect_code 1 "$what: rm while it runs"
typed 'cairn tail | while read -r line; do echo "$line"; [ "$line" != first ] || rm hold-2; done'
expect_count "$out" '^(first|result 2)$' 2
finish
typed 'cairn rm --dry-run; cairn rm cairn-seq sim; cairn rm --force'
expect_dirs 4
typed 'cairn rm --finished'
expect_dirs 1
typed 'cairn rm'
expect_dirs 0
[ -z "$(find "$room/home" -type l)" ] || fail "$what: the index has links left"

section "saved work, and the user's files"
stopped 1 'cairn ./sim 1'
mine=(notes log/mine snapshots/snap_000.hdf5 status/mine trace/mine costs.json)
typed "cd cairn-sim; mkdir trace; echo mine | tee ${mine[*]}"
for line in 'cairn rm' 'echo n | SHELL=/bin/sh script -qec "cairn rm" /dev/null'; do
    typed "$line"
    expect_code 1 "$what: $line"
    has_committed "$work/cairn-sim" || fail "$what: $line has discarded it"
done
typed 'echo y | SHELL=/bin/sh script -qec "cairn rm" /dev/null'
expect_code 0 "$what"
diff <(find "$work/cairn-sim" ! -type d -printf '%P\n' | sort) <(printf '%s\n' "${mine[@]}" | sort) || fail "$what"
typed 'mkdir here; cd here; HOME=$PWD/none cairn --dir . true && ! test -e .gitignore && cairn rm . >&2 && ls -A'
expect_code 0 "$what: --dir . without a home"
expect_count "$out" . 0

section "batch jobs and arrays"
typed 'JOB=5 cairn sbatch --array=1-2 sim x; STATE=PENDING cairn ls'
expect_text "$out" '^.cairn/5 +queued .* sbatch sim x +.job 5.$' "$what"
typed "bash $queue/5" SLURM_JOB_ID=61 SLURM_ARRAY_JOB_ID=5 SLURM_ARRAY_TASK_ID=1
typed 'cairn rm -f 5' STATE=PENDING
expect_code 1 "$what: rm while it is queued"
typed 'cd /; cairn ls -a' STATE=COMPLETED
expect_count "$out" 'sbatch sim x' 1
expect_text "$out" '/.cairn/5/1 +finished .*job 5_1' "$what"
typed 'cairn rm 5 >&2; find .cairn -mindepth 1' STATE=COMPLETED
show=$out expect_count "$out" . 0
expect_none_left "the end"
report
