#!/usr/bin/env bash
# The time of day over a stop, with and without --pause-clock: a script, its children, its steps and
# its files agree on it. A time limit in a command or a submitted script implies the option.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"
clock=$(reachable "$tools/plain_clock")

has_reached() {
    [ "$(date +%s)" -ge "$1" ]
}

# Cairn rounds a gap, and hides at least two of these seconds.
wait_in_queue() {
    until_true "$limit" has_reached $(($(date +%s) + 4))
}

resume() {
    "${as_user[@]}" "$cairn" resume "$dir" "$@" >>"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

lag_of() {
    sed -n "s/^$1 lags by //p" "$out" | sort -u
}

write_job <<JOB
printf 'kept: old\n\t@echo kept is made\nstale: edited\n\t@echo stale is made\n' >Makefile
touch old kept stale
before=\$(stat -c %y kept)
'$clock' child '$room/first' &
mpirun -n 2 '$clock' rank '$room/first'
wait
mpirun -n 1 '$clock' step
[ "\$(stat -c %y kept)" = "\$before" ] || echo "the time of a file has changed"
touch Makefile
trap : URG # by which Cairn knows a program in Go
MAKEFLAGS= make -s kept stale 2>&1
'$clock' remembered '$room/second'
'$clock' forgotten '$room/third'
JOB

what="the option is first given at a resume"
echo "- $what"
begin_transparent --script --interval off -- "$job"
await_step 1
stop_run "$dir"
wait_in_queue
touch "$work/edited"
life=$(in_step 1 next_life)
resume --pause-clock
await_step 1 "$life"
kill_step 1
touch "$room/first"
await_text "$out" 'stale is made'
first=$(lag_of child)
[ "${first:-0}" -ge 2 ] || show=$out fail "$what: the wait is not hidden"
expect_lines "$out" "$what" {child,rank,rank,step}" lags by $first" 'stale is made'
expect_unsaid 'jumps|warning' "$what"

what="it is remembered, and holds after a kill"
echo "- $what"
take_snapshot
kill_job
wait_in_queue
touch "$room/second"
resume
await_text "$out" remembered
[ "$(lag_of remembered)" -ge $((first + 2)) ] || show=$out fail "$what: the two waits do not add up"
await_text "$err" 'warning: .*--pause-clock may not reach bash'
stop_run "$dir"

what="with --no-pause-clock the clock is true, and the resume names the jump"
echo "- $what"
touch "$room/third"
wait_in_queue && wait_in_queue # A jump of less than 10 s is not named.
run_transparent --script --interval off --no-pause-clock -- "$job"
expect_code 0 "$what"
expect_text "$out" '^forgotten lags by 0$' "$what"
expect_text "$err" 'resuming the unfinished run .* time of day jumps by [0-9].*--pause-clock' "$what"

run "$cairn" run --named-state -n 1 --pause-clock --dir "$dir" -- true
expect_code 2 "named state"
expect_text "$err" 'pause-clock is for unmodified programs' "named state"

what="a time limit in the command implies the option"
echo "- $what"
fresh
limited=(sh -c 'echo begun; until [ -e go ]; do sleep 0.05; done' -maxh 1)
begin_transparent --interval off -- "${limited[@]}"
await_text "$out" begun
stop_run "$dir"
expect_count "$err" 'time limit.*--no-pause-clock' 1
touch "$work/go"
run_cairn resume "$dir"
expect_text "$dir/invocation.json" '"pause-clock"' "$what"
run_cairn resume "$dir" --start-over --without pause-clock
expect_no_text "$dir/invocation.json" pause-clock "$what, but not in a resume"
run_transparent --no-pause-clock -- "${limited[@]}"
expect_no_text "$dir/invocation.json" '"pause-clock"' "--no-pause-clock"

echo "- cairn sbatch"
mkdir "$room/bin"
printf '#!/bin/sh\ncat\n' >"$room/bin/sbatch" && chmod a+rx "$room/bin/sbatch"

# submit LINE OPTION...
submit() {
    write_job <<<"$1"
    run "${as_user[@]}" PATH="$room/bin:$PATH" "$cairn" sbatch --test-only "${@:2}" "$job"
    expect_code 0 "cairn sbatch with $1"
}

while read -r verdict line; do
    submit "$line"
    "expect_$verdict" "$out" '^#cairn .*=pause-clock$' "$line"
done <<'LINES'
text srun gmx_mpi mdrun -deffnm md -maxh 23.5
text -maxh $hours
text max_seconds = 80000
text WALLTIME 23:50:00
text timer timeout 23:50:00 every 100
text seq 9 | parallel -j 4 --timeout 600 ./task
text Rscript -e 'setTimeLimit(elapsed = 60); source("fit.R")'
text study.optimize(objective, timeout=600)
text while [ "$SECONDS" -lt 3600 ]; do ./task; done
text while ((SECONDS - start < 3600)); do ./task; done
no_text gmx mdrun # -maxh 23.5
no_text echo "it took $SECONDS s" >times
no_text [ $MAX_SECONDS -gt 0 ]
no_text timeout 1h ./task
LINES
submit 'gmx mdrun -maxh 1'
expect_text "$err" '^cairn: sbatch: line 2 has a time limit' "the note"
submit 'gmx mdrun -maxh 1' --no-pause-clock
expect_no_text "$out" '=pause-clock$' "--no-pause-clock"
submit 'gmx mdrun -maxh 1' --pause-clock
expect_no_text "$err" 'time limit' "the option"
submit $'#CAIRN --pause-clock\ngmx mdrun -maxh 1'
expect_no_text "$err" 'time limit' "the option in the script"
report
