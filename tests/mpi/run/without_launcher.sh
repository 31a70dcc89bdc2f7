#!/usr/bin/env bash
# With --kill, --spares or --container, a command without a launcher runs as it does without them.
in_memory=yes
readme_form=yes
. "$(dirname "$0")/../script/common.sh"

write_job <<EOF
echo once >>file
echo complaint >&2
[ -t 1 ] && echo terminal
echo "rank \${OMPI_COMM_WORLD_RANK-\${PMI_RANK-none}}"
sh -c "\$gated" job
EOF

ends_undisturbed() {
    open_ranks
    finish
    expect_code 0 "$what"
    expect_lines "$out" "$what" 'rank none' 'job begins' 'job ends'
    expect_lines "$work/file" "$what" once
    [ "$(grep -c complaint "$err")" = 1 ] || fail "$what: standard error is not exact"
}

start_anew "--kill"
begin_transparent --kill 0@0.1,0@0.5,1@0.1 -- "$job"
await_recoveries 2
ends_undisturbed
expect_text "$err" 'warning: --kill: there is no rank 1' "$what"

start_anew "--kill at a resume"
begin_transparent -- "$job"
await_text "$out" 'job begins'
"${as_user[@]}" "$cairn" stop "$dir" >/dev/null
finish
begin "${as_user[@]}" "$cairn" resume "$dir" --kill 0@0.1
await_recoveries 1
ends_undisturbed

start_anew "--spares"
begin_transparent --spares 1 -- "$job"
await_text "$out" 'job begins'
take_snapshot
kill_script
ends_undisturbed
expect_text "$err" 'warning: --spares applies only to the ranks of a launcher' "$what"

start_anew "a run of one rank, as these options used to begin, resumes in a DIR beside the usual one"
for argument in first second; do
    begin "${as_user[@]}" "$cairn" -n 1 --grace "$patience" sh -c "$gated" "$argument"
    await_text "$out" begins
    kill "$pid" && finish
done
open_ranks
run "${as_user[@]}" "$cairn" --kill 0@1h sh -c "$gated" second
expect_code 0 "$what"
expect_text "$err" 'resuming the unfinished run in .*/cairn-sh-' "$what"

# Like a real runtime, it changes the environment, and stays as the parent of its command.
runtime="env CONTAINED=yes sh -c '\"\$@\"; exit' runtime"
if "${as_user[@]}" unshare --map-current-user true 2>/dev/null; then
    runtime+=" unshare --map-current-user"
fi

start_anew "--container: a kill, and the death of the supervisor"
begin_transparent --container "$runtime" -- "$job"
await_text "$out" 'job begins'
take_snapshot
kill_script
companion=$(rank_pid "$dir" 0)
kill -KILL "$pid" && finish
until_true 30 is_dead "$companion" || give_up "$what: the command has outlived Cairn"
life=$(next_life)
begin "${as_user[@]}" "$cairn" resume "$dir"
await_step 0 "$life"
grep -qz '^CONTAINED=' "/proc/$(rank_pid "$dir" 0)/environ" || fail "$what: it has resumed outside"
ends_undisturbed

start_anew "--container: its variables, the exit status, and a launcher that appears"
# shellcheck disable=SC2016
run_transparent --container "$runtime" -- sh -c 'echo "$CONTAINED${CAIRN_RUN-}"; "mpi$0" -n 2 echo step; exit 7' run
expect_code 7 "$what"
expect_lines "$out" "$what" yes step step

start_anew "--container with --script: only the steps run inside"
# shellcheck disable=SC2016
run "${as_user[@]}" "$cairn" --container "$runtime" --script \
    sh -c 'echo "${CONTAINED-no}"; mpirun -n 2 printenv CONTAINED'
expect_code 0 "$what"
expect_lines "$out" "$what" no yes yes

start_anew "--container before a launcher: its variables, its programs and its working directory"
mkdir -m 755 "$work/image"
# shellcheck disable=SC2016
printf '#!/bin/sh\necho "${OUTSIDE-gone} ${PWD##*/}"\n' >"$work/image/uname" && chmod 755 "$work/image/uname"
OUTSIDE=leaked run_transparent --container "env -u OUTSIDE -C '$work/image' 'PATH=$work/image:$PATH'" -n 2 -- uname
expect_code 0 "$what"
expect_lines "$out" "$what" 'gone image' 'gone image'
run_transparent --container false -n 2 -- uname
expect_code 1 "$what: one that does not start"
expect_text "$err" 'container: false does not start' "$what"

for option in --kill=0@1h --spares=1 "--container=$runtime"; do
    start_anew "${option%%=*}: the descriptors are the shell's"
    run "${as_user[@]}" sh -c 'echo further >in; echo piped | "$@" 6<&0 5<in <in >out' - "$cairn" "$option" \
        sh -c 'test -f /dev/stdin && test -f /dev/stdout && cat <&5 && cat <&6'
    expect_code 0 "$what"
    expect_lines "$work/out" "$what" further piped
done

start_anew "--container: a crash is the command's"
# shellcheck disable=SC2016
run_transparent --container "$runtime" -- sh -c 'kill -SEGV $$'
expect_code 139 "$what"
expect_no_text "$err" "Cairn's own process" "$what"

start_anew "--container after a failure outside"
run_transparent -- printenv CONTAINED
expect_code 1 "$what"
run_transparent --container "$runtime" -- printenv CONTAINED
expect_lines "$out" "$what" yes

start_anew "--container with a runtime that closes descriptors"
run_transparent --container "bash -c 'exec \"\$@\" 63>&-' runtime" -- echo ran
expect_code 0 "$what"
expect_lines "$out" "$what" ran
expect_text "$err" 'runs as with -n 1' "$what"

start_anew "--kill is carried out once if a launcher appears"
# shellcheck disable=SC2016
begin_transparent --kill 0@1 -- sh -c '"mpi$0" -n 1 sh -c "$gated" step' run
count_failures() {
    cat "$dir"/log/events.jsonl "$dir"/steps/*/log/events.jsonl 2>/dev/null | grep -c '"event":"failure"'
}
await "the kill" count_failures
open_ranks
finish
expect_code 0 "$what"
expect_lines "$out" "$what" 'step begins' 'step ends'
[ "$(count_failures)" = 1 ] || fail "$what: $(count_failures) failures"
expect_none_left "the end"
report
