#!/usr/bin/env bash
# With --kill and --spares, a command without a launcher runs as it does without these options.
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

start_anew() {
    what=$1
    echo "- $what"
    fresh
    rm -f "$room/open"
}

ends_undisturbed() {
    open_ranks
    finish
    expect_code 0 "$what"
    expect_lines "$out" "$what" 'rank none' 'job begins' 'job ends'
    expect_lines "$work/file" "$what" once
    [ "$(grep -c complaint "$err")" = 1 ] || fail "$what: standard error is not exact"
}

start_anew "--kill"
run_transparent --kill 1@1 -- "$job"
expect_code 2 "$what"
expect_text "$err" 'there is no rank 1' "$what"
begin_transparent --kill 0@0.1,0@0.5 -- "$job"
await_recoveries 2
ends_undisturbed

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
