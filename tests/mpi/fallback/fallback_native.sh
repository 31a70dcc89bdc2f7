#!/usr/bin/env bash
# timeout: 240
# A launcher whose ranks Cairn cannot save starts them itself, with their own MPI.
# shellcheck disable=SC2016 # for the jobs
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"

export room
mpicc -DSPAWNS "$top/tests/mpi/transparent/plain_native.c" -o "$room/spawn" || give_up "the program cannot be compiled"
cp /usr/bin/env "$room/aprun"

begin_case() {
    what=$1
    echo "- $what"
    fresh
}

begin_case "each cause has one warning, and the script sees the launcher's status"
write_job <<'EOF'
mpirun --output-filename logs -n 1 echo option >/dev/null
cat logs/*/*/stdout
echo launcher | "$room/aprun" sh -c 'cat; exit 7'
echo "status $?"
CAIRN_NATIVE=1 mpirun -n 1 sh -c 'echo ${PMIX_RANK:+variable}'
CUDA_VISIBLE_DEVICES=0 MPICH_GPU_SUPPORT_ENABLED=1 mpirun -n 1 sh -c 'echo ${PMIX_RANK:+switch}'
CUDA_VISIBLE_DEVICES=0 mpirun -n 1 sh -c '[ "$PMIX_RANK" ] || kill -SEGV $$; echo crash'
mpirun -n 2 sh -c 'echo rank >>ranks; date +%N; "$room/aprun" echo nested' >nested
EOF
run_transparent -- "$job"
expect_code 0 "$what"
expect_lines "$out" "$what" option launcher "status 7" variable switch crash
expect_lines "$work/ranks" "$what" rank rank
expect_count "$work/nested" '^[0-9]+$' 2
expect_count "$work/nested" '^nested$' 2
expect_count "$err" . 6
step=0
for cause in --output-filename 'aprun is a launcher' CAIRN_NATIVE MPICH_GPU_SUPPORT_ENABLED 'keeps crashing' \
    'called by a rank'; do
    expect_text "$err" "^cairn: warning: step $((++step)) is not saved: .*$cause" "$what"
done

begin_case "a step that takes its own snapshots runs, and begins again after a stop"
export heat
heat=$(reachable "$jobs/heat")
write_job <<'EOF'
echo before
mpirun -n 2 sh -c 'true' && CAIRN_DIR=own mpirun -n 2 "$heat" --size 24 --steps 2000 --work 1000 2>/dev/null
EOF
"${as_user[@]}" "$job" >"$room/plain" 2>/dev/null || give_up "$what: the plain script fails"
rm -r "$work/own"
begin_transparent -- "$job"
await_text "$err" 'step 2 is not saved: heat takes its own snapshots, since CAIRN_DIR is set'
stop_and_repeat 2>/dev/null
finish
expect_code 0 "$what"
cmp -s "$room/plain" "$out" || show=$out fail "$what: the output differs"
[ -e "$work/own/run.json" ] || fail "$what: its own DIR is missing"

begin_case "a whole run goes back behind its snapshots, and can be stopped and resumed"
seq 50000 >"$room/numbers" && chmod a+r "$room/numbers"
input=$room/numbers begin_transparent --interval off --keep 1 -n 2 -- "$room/spawn" whole later
await_text "$out" begins 2
take_snapshot && take_snapshot && take_snapshot
touch "$work/later"
await_text "$out" 'has 42' 2
stop_and_repeat 2>/dev/null
ln -s open "$work/whole.open"
finish
expect_code 0 "$what"
expect_lines "$out" "$what" "whole "{0,1}" "{begins,"has 42"}
cmp "$room/numbers" "$work/results" || fail "$what: the results differ"
expect_count "$err" 'warning: the run is not saved: .*MPI_Comm_spawn' 1
expect_count "$err" warning 2 # the other is that of the stop

begin_case "a rollback without a failure gives a warning, and not status 88"
write_job <<'EOF'
mpirun -n 1 sh -c 'date +%N; until [ -L open ]; do sleep 0.05; done; "$room/aprun" true' | cat
EOF
begin_transparent -- "$job"
await_text "$out" '^[0-9]+$'
ln -s open "$work/open"
finish
expect_code 0 "$what"
expect_text "$err" 'warning: standard output of step 1 has lines that came out differently' "$what"
expect_no_text "$err" 'NOT EXACT' "$what"

begin_case "refusals name the way out"
run_transparent --no-native -n 2 -- "$room/spawn" whole
expect_code 3 "$what"
expect_text "$err" 'MPI_Comm_spawn.*CAIRN_NATIVE=1' "$what"
fresh
run_transparent -n 1 -- --output-filename logs true
expect_code 2 "$what"
expect_text "$err" 'output-filename is not supported.*CAIRN_NATIVE=1' "$what"
CAIRN_NATIVE=1 run_transparent -n 1 -- --output-filename logs true
expect_code 0 "$what"
[ -d "$work/logs" ] || fail "$what: the option had no effect"

begin_case "a command without a launcher keeps its own MPI on request"
write_job <<<'ln -s open lone.open; CAIRN_NATIVE=1 "$room/spawn" lone'
run_transparent -- "$job"
expect_code 0 "$what"
expect_lines "$out" "$what" "lone 0 begins" "lone 0 has 42"
expect_none_left "$what" # the run lasts as long as Open MPI's daemon

begin_case "a script begins again for such a command, and its later step is saved"
write_job <<<'"$room/spawn" lone later; mpirun -n 1 echo step; exit 5'
input=$room/numbers begin_transparent --interval off --keep 1 -- "$job"
await_text "$out" begins
take_snapshot && take_snapshot && take_snapshot
touch "$work/later"
await_text "$out" 'has 42'
stop_and_repeat 2>/dev/null
ln -s open "$work/lone.open"
finish
expect_code 5 "$what"
expect_lines "$out" "$what" "lone 0 begins" "lone 0 has 42" step
cmp "$room/numbers" "$work/results" || fail "$what: the results differ"
expect_count "$err" 'warning: .*MPI_Comm_spawn.*begins again' 1
expect_no_text "$err" 'step 1 is not saved' "$what"
expect_none_left "$what"

begin_case "between two saved steps, the script goes back only to before such a command"
write_job <<'EOF'
mpirun -n 1 sh -c "$gated; echo \$0 >>steps" first </dev/null
echo between >>steps
"$room/spawn" lone later
until [ -L lone.gone ]; do sleep 0.1; done
rm "$room/open"
mpirun -n 1 sh -c "$gated; echo \$0 >>steps" second </dev/null
EOF
give "$room"
input=$room/numbers begin_transparent --interval off --keep 1 -- "$job"
await_text "$out" 'first begins'
kill_step 1
open_ranks
await_text "$out" 'lone 0 begins'
take_snapshot && take_snapshot && take_snapshot
kill_script
touch "$work/later"
await_text "$out" 'has 42'
kill_script
ln -s open "$work/lone.open"
# Open MPI's daemon outlives the program for a moment, in which the script cannot be saved.
has_no_own_mpi() { ! left_over | xargs -r ps -o comm= -p | grep -Eqx 'spawn|orted|prted?'; }
await "the end of the program's own MPI" has_no_own_mpi
ln -s open "$work/lone.gone"
await_text "$out" 'second begins'
kill_step 2
stop_and_resume
await_step 2 3
open_ranks
finish
expect_code 0 "$what"
expect_lines "$out" "$what" {first,second}" "{begins,ends} "lone 0 begins" "lone 0 has 42"
expect_lines "$work/steps" "$what" first between second
cmp "$room/numbers" "$work/results" || fail "$what: the results differ"
expect_count "$err" 'warning: .*MPI_Comm_spawn.*returns to snapshot 1,' 1
expect_count "$err" warning 1
[ "$(count_steps)" = 2 ] || fail "$what: a step was repeated"
rm "$room/open"
expect_none_left "$what"

begin_case "a script does not go back with --no-native, or behind a later step"
write_job <<<'ln -s open lone.open; "$room/spawn" lone'
run_transparent --script --no-native -- "$job"
expect_code 3 "$what"
fresh
write_job <<<'"$room/spawn" lone later & until [ -e results ]; do sleep 0.1; done; mpirun -n 1 touch later; wait'
run_transparent --script -- "$job"
expect_code 3 "$what"
expect_text "$err" 'cannot go back.*(step|rely)' "$what"
expect_text "$err" 'MPI_Comm_spawn.*CAIRN_NATIVE=1' "$what"

begin_case "a descriptor among the arguments has a warning"
write_job <<<'mpirun -n 1 cat /dev/fd/63 || "$room/aprun" cat /dev/fd/63 || echo input | "$room/aprun" cat /dev/fd/0'
run_transparent -- "$job"
expect_lines "$out" "$what" input
expect_count "$err" 'warning: .* names a descriptor.*standard input' 2

begin_case "a step whose ranks may be beyond the journal begins again only with --force"
write_job <<<'"$room/aprun" sh -c "$gated" far'
begin_transparent -- "$job"
await_text "$out" begins
stop_and_resume 2>/dev/null
finish
expect_code 66 "$what"
expect_text "$err" 'aprun has started processes.*--force' "$what"
open_ranks
"${as_user[@]}" "$cairn" resume --force "$dir" >>"$out" 2>"$err" </dev/null || fail "$what: it is refused"
expect_lines "$out" "$what" "far begins" "far ends"
expect_none_left "$what"
report
