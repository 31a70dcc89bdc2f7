#!/usr/bin/env bash
# Each cure that a refusal names works when it is pasted into a shell, also if DIR needs quoting.
# The tests of inputs, moves and --force follow the advice of their own refusals.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"

cd "$room" || exit 1
dir="my run"
heat=("$jobs/heat" --size 20 --steps 300 --work 100)
named=("$cairn" run --named-state -n 1 --dir "$dir")
until_go=(sh -c 'echo waits; until [ -e go ]; do sleep 0.1; done; echo done')

# refused STATUS COMMAND...: keeps the message for `follow`.
refused() {
    run "${@:2}"
    expect_code "$1" "$what: the refusal"
    cp "$err" "$room/refusal"
}

# advice PATTERN: prints what the group of the pattern matches in the refusal.
advice() {
    sed -nE "s/.*$1.*/\\1/p" "$room/refusal" | head -n 1 | grep . || show=$room/refusal fail "$what: no '$1'" >&2
}

# follow PATTERN [COMMAND...]: pastes the advice into a shell, as a command or as options of one.
follow() {
    local cure line=
    cure=$(advice "$1") && [ -n "$cure" ] || { fail "$what: no advice" && return; }
    [ $# -eq 1 ] || line=$(printf '%q ' "${@:2}")
    [[ $line == *' -- '* ]] && line=${line/ -- / $cure -- } || line+=$cure
    run bash -c "${line/PROGRAM ARGS/${heat[*]}}"
    expect_code 0 "$what: $line"
}

stop() {
    run "$cairn" stop "$dir"
    finish
    expect_code 85 "$what: the stop"
}

# A copy of one stopped run serves each case.
stopped() {
    what=$1
    rm -rf "$dir" NEW && cp -a stopped "$dir"
}

named_state() {
    what="a run that is active"
    begin_lasting 100 "${named[@]}" --interval 0.05 -- "${heat[@]}"
    until_true 30 has_committed "$dir" || give_up "$what: no snapshot"
    mv "$err" first.err
    refused 2 "${named[@]}" -- "${heat[@]}"
    follow 'stop that with `([^`]*)`'
    finish
    expect_code 85 "$what"
    cp -a "$dir" stopped

    stopped "a stop"
    cp first.err "$room/refusal"
    follow 'To resume: (.*)$'
    expect_text "$err" 'restarted from snapshot' "$what"

    what="a finished run"
    refused 0 "$cairn" resume "$dir"
    follow '(--start-over) runs it again' "$cairn" resume "$dir"
    refused 2 "$cairn" resume "$dir" -- "${heat[@]}" --steps 400
    follow 'add (--from-finished)' "$cairn" resume "$dir" -- "${heat[@]}" --steps 400

    stopped "other arguments"
    refused 2 "${named[@]}" -- "${heat[@]}" --steps 400
    follow 'resume it with: (.*)$'
    stopped "$what"
    follow 'with (--start-over)' "${named[@]}" -- "${heat[@]}" --steps 400
    stopped "$what for cairn resume"
    refused 2 "$cairn" resume "$dir" -- "${heat[@]}" --steps 400
    follow 'or use `([^`]*)`'
    follow 'add (--[a-z-]*)' "$cairn" resume "$dir" -- "${heat[@]}" --steps 400

    stopped "a missing record"
    rm "$dir/run.json"
    refused 66 "${named[@]}" -- "${heat[@]}"
    follow 'with (--start-over)' "${named[@]}" -- "${heat[@]}"

    stopped "a damaged record"
    truncate -s 20 "$dir/run.json"
    refused 66 "${named[@]}" -- "${heat[@]}"
    follow 'with (--start-over)' "${named[@]}" -- "${heat[@]}"

    stopped "damaged snapshots"
    truncate -s 100 "$dir"/snapshots/*/process-*.h5
    refused 66 "$cairn" resume "$dir"
    follow '(--start-over)' "$cairn" resume "$dir"
}

transparent() {
    what="a transparent run"
    rm -rf "$dir"
    begin "$cairn" run --transparent -n 1 --dir "$dir" -- "${until_go[@]}"
    until_true 30 grep -q waits "$out" || give_up "$what does not start"
    stop
    : >go
    rm -rf stopped && cp -a "$dir" stopped

    stopped "another mode"
    refused 2 "$cairn" run --named-state -n 1 --dir "$dir" -- "${until_go[@]}"
    follow 'started with (--transparent -n 1)' "$cairn" run --dir "$dir" -- "${until_go[@]}"
    expect_text "$err" 'restarted from snapshot' "$what"

    stopped "an invocation that others can write"
    chmod a+w "$dir/invocation.json"
    refused 2 "$cairn" resume "$dir"
    follow 'yourself[^:]*: (.*)$'
    expect_text "$err" 'restarted from snapshot' "$what"

    stopped "other arguments for a transparent run"
    refused 2 "$cairn" resume "$dir" -- true
    follow 'add (--[a-z-]*)' "$cairn" resume "$dir" -- true
}

named_state
if "$cairn" run --transparent -n 1 --quiet --dir trial -- true </dev/null; then
    transparent
else
    left_out "--transparent does not work here"
fi
report
