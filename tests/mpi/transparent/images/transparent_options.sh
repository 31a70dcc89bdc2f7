#!/usr/bin/env bash
# timeout: 180
# `cairn run --transparent` as a command: what it refuses, what belongs to a run's identity, and
# what it leaves in DIR.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
program=$(reachable "$tools/plain_streams")

# refuses PATTERN ARGUMENT...
refuses() {
    run_transparent "${@:2}"
    expect_code 2 "${*:2}"
    expect_text "$err" "$1" "${*:2}"
}

echo "- options that cannot work are refused, with a reason"
for option in --survive '--hang-timeout 5' '--kill 0@50%' --from-finished; do
    read -ra words <<<"$option"
    refuses "${words[0]}.* does not work with snapshots of whole processes: [A-Za-z]" -n 2 "${words[@]}" -- "$program"
    run "${as_user[@]}" "$cairn" --dir "$dir" "${words[@]}" mpirun -n 2 "$program"
    expect_code 2 "$option before mpirun"
    expect_no_text "$err" transparent "$option before mpirun"
done
refuses "mpirun's --tag-output does not work" --mpirun-args '--map-by node --tag-output' -- "$program"
run "$cairn" run --named-state -n 1 --ignore-cpu-features --dir "$dir" -- "$program"
expect_text "$err" 'ignore-cpu-features is for unmodified programs' "--ignore-cpu-features alone"
refuses 'no-such-program: not found' -- no-such-program
refuses 'cairn-companion: not found' -- cairn-companion

echo "- programs that cannot run this way"
refuses 'heat is linked with Cairn' -n 1 -- "$(reachable "$jobs/heat")"
[ ! -e "$dir" ] || fail "a refused command has created DIR"
if echo 'int puts(const char *), raise(int); const char *name = "MPI_COMM_WORLD";
    int main(int count, char **words) { return count > 1 ? raise(9) : puts("static") < 0; }' |
    gcc -x c -static -o "$work/static" -; then
    refuses 'would use the spares as ranks' -n 2 --spares 1 -- ./static
    run_transparent -n 2 -- ./static
    expect_code 0 "a static program"
    expect_text "$err" 'static is linked statically, .* runs without snapshots' "a static program"
    [ "$(grep -c '^static$' "$out")" -eq 2 ] || fail "a static program has not run on two ranks"
    rm -r "$dir"
    run_transparent -n 1 -- ./static killed
    [ "$code" -ne 0 ] || fail "a static MPI that is killed has succeeded"
    expect_text "$dir/run.json" '"launches": 1,' "a static MPI begins again without a rollback"
else
    left_out "a static program: there is no static C library"
fi

echo "- installations that cannot"
mkdir -p "$room/a tree/bin" && cp "$cairn" "$room/a tree/bin/"
cairn="$room/a tree/bin/cairn" refuses 'this installation of Cairn has no cairn-companion' -- "$program"
cp -R "$build/libexec" "$room/a tree/"
cairn="$room/a tree/bin/cairn" refuses 'without a space or a colon' -- "$program"

echo "- a run is the user's program, with this engine and this number of ranks"
fresh
cp "$program" "$work/solver"
job=(./solver text=before gate=1 text=after)
begin_transparent -n 2 --interval off -- "${job[@]}"
await_text "$err" '^at 1$'
kill -TERM "$pid"
finish
expect_code 85 "a stop"
expect_text "$err" 'To resume: .*cairn resume /' "a stop"
expect_no_text "$err" companion "a stop"
run "$cairn" show "$dir"
expect_text "$out" 'solver' "cairn show"
expect_no_text "$out" 'cairn-companion' "cairn show"
[ "$(stat -c %a "$dir"/transparent/*)" = 700 ] || fail "the run's directory is not private"

contents() {
    (cd "$dir" && find run.json snapshots transparent -type f -exec cksum {} + | sort)
}
contents >"$room/before"
refuses 'was started with --transparent -n 2: resume it in the same way' -n 3 -- "${job[@]}"
refuses 'different arguments \(./solver' -n 2 -- "${job[@]}" kinds
run "${as_user[@]}" "$cairn" run --named-state -n 2 --dir "$dir" -- "${job[@]}"
expect_code 2 "resuming as named state"
expect_text "$err" 'was started with --transparent -n 2' "resuming as named state"
contents | cmp -s - "$room/before" || fail "a refused command has changed DIR"

echo "- it resumes although the program was replaced, and although it was removed"
rm "$work/solver" && cp /bin/false "$work/solver"
refuses 'the input file solver has changed' -n 2 -- "${job[@]}"
begin_transparent -n 2 --interval off --force -- "${job[@]}"
await_text "$err" 'restarted from snapshot'
expect_text "$err" 'solver has changed since this run began' "a replaced program"
run "${as_user[@]}" "$cairn" stop "$dir"
wait "$pid"
rm "$work/solver" && touch "$work/1"
run "${as_user[@]}" "$cairn" resume "$dir"
expect_code 0 "a removed program"
[ "$(cat "$out")" = beforeafter ] || show=$out fail "a removed program: wrong output"

echo "- a finished run keeps its output until the next one begins"
first=$(echo "$dir"/transparent/*)
[ "$(cat "$first/output/rank-000000")" = beforeafter ] || fail "the output is not in DIR"
[ ! -e "$first/journal" ] || fail "the journal of a finished run is kept"
run_transparent -n 1 --kill 0@0 -- sh -c 'until [ -e "$0/status/killed-0" ]; do :; done; exit 75' "$dir"
[ ! -e "$first" ] || fail "a new run has not removed the earlier one's files"
expect_code 75 "the program's own status"
expect_deaths 1 "--kill, and then the program's own status"
expect_no_text "$err" 'from-finished' "a new run"

echo "- on a lesser host it resumes on request, and each warning comes once"
fresh
mv "$room/a tree" "$room/better"
# The first host has a feature that no host has. An image of x86-64 holds the features' names, and
# one of aarch64 the words of hardware capabilities.
if [ "$(uname -m)" = x86_64 ]; then
    feature=sse9_9 mock=
    LC_ALL=C sed -i "s/sse4_2/$feature/" "$room/better/libexec/cairn/cairn-companion"
else
    feature=hwcap3.63 mock=$room/preload_better.so
    cc -shared -fPIC -x c -o "$mock" - <<<'unsigned long __getauxval(unsigned long);
        unsigned long getauxval(unsigned long type) { return __getauxval(type) | (type == 29 ? 1UL << 63 : 0); }' ||
        give_up "no mock of a better processor"
fi
LD_PRELOAD=$mock cairn=$room/better/bin/cairn begin_transparent -n 2 --interval off -- "$program" gate=1
await_text "$err" '^at 1$'
kill -TERM "$pid" && finish
touch "$work/1"
run_transparent -n 2 -- "$program" gate=1
expect_code 66 "a missing feature"
expect_text "$err" "lacks features .* $feature; .* --ignore-cpu-features" "a missing feature"
run "${as_user[@]}" prlimit --nofile=500 "$cairn" run --transparent --dir "$dir" -n 2 --ignore-cpu-features -- \
    "$program" gate=1
expect_code 0 "a lesser host"
for warning in "started with: $feature" '(ulimit -n) is 500 here'; do
    [ "$(grep -cF "$warning" "$err")" -eq 1 ] || fail "a lesser host: '$warning' is not said once"
done

echo "- the batch script passes standard input on, and does not take the program's status for a stop"
fresh
mkdir -p "$room/batch/bin" && cp -R "$top/slurm" "$room/batch/" && ln -s "$cairn" "$room/batch/bin/cairn"
printf '#!/bin/sh\necho "$*" >>asked\n' >"$room/batch/bin/scontrol" && chmod +x "$room/batch/bin/scontrol"
"${as_user[@]}" PATH="$room/batch/bin:$PATH" CAIRN_HOME="$room/batch" CAIRN_DIR="$dir" CAIRN_RUN_OPTIONS='-n 1' \
    bash "$room/batch/slurm/transparent.sbatch" sh -c 'cat; exit 85' <<<'some input' 2>"$err"
code=$?
expect_code 85 "the batch script"
expect_text "$err" 'failed with status 85: not requeued' "the batch script"
expect_no_text "$work/asked" requeue "the batch script"
expect_text "$dir.out" '^some input$' "the batch script"
expect_none_left "the end"
report
