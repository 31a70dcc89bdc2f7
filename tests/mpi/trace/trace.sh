#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/protocols/trace src/protocols/clock src/extras/viewers
# A job that is traced while a process of it is killed: all rules are kept, and the trace says why,
# lists and draws. One run.
in_memory=yes
. "$(dirname "$0")/../common.sh"

echo "- a traced job, in which a process is killed and replaced"
CAIRN_KILL_WAITS=1 run "$cairn" run -n 3 --spares 1 --dir "$room/dir" --clock vector --trace --trace-size 1 --interval 0.05 --kill 1@50% \
    -- "$jobs/bank" --transfers 300 --work 1000
expect_code 0 "a traced job"

echo "- every rule is kept"
run "$cairn" trace check "$room/dir"
expect_code 0 "check"
expect_text "$out" "messages: [1-9][0-9]* received, 0 on their way" "check"
expect_text "$out" "vectors: [1-9][0-9]* compared" "check"
expect_text "$out" "^gaps: clocks do not show them: .* apart with nothing between, and .* with [1-9]" "check"
expect_text "$out" "snapshots: [1-9][0-9]* cuts?, crossed by [1-9][0-9]* messages?" "check"
expect_text "$out" "consensus: [1-9][0-9]* slots? chosen" "check"
expect_text "$out" "broken rules: 0" "check"
joined=$(sed -n 's/^messages: \([0-9]*\) received.*/\1/p' "$out") # a killed process may have lost its last sends

echo "- all that happened is listed"
run "$cairn" trace list "$room/dir"
expect_code 0 "list"
cp "$out" "$room/list"
for what in "sends message 1 to 2" "marker of snapshot [0-9]+ from 0" "snapshot [0-9]+ is committed" "suspects process 1" "process 1 is lost" \
    "promises ballot [0-9]+ of [0-2]" "stands for election with ballot" "slot [0-9]+ is chosen" "has waited [0-9]+ us"; do
    expect_text "$room/list" "$what" "list"
done
[ "$(grep -c 'resumes from snapshot' "$room/list")" -eq 3 ] || show=$room/list fail "not all three went back"
first=$(awk '$1 ~ /^0:/ && /sends message 1 to 2$/ { print $1; exit }' "$room/list")
receive=$(awk '$1 ~ /^2:/ && /receives message 1 from 0$/ { print $1; exit }' "$room/list")
run "$cairn" trace list --json --process 0 "$room/dir"
expect_text "$out" "^\{\"event\":\"$first\",\"process\":0,\"clock\":[0-9]+,\"time\":[0-9]{19},\"kind\":\"send\",\"peer\":2," "JSON"
expect_no_text "$out" '"process":[12]' "only process 0"

echo "- why one event was before another one"
run "$cairn" trace why "$room/dir" "$first" "$receive"
expect_code 0 "why"
expect_text "$out" "^$first is before $receive, by 1 message:" "why"
run "$cairn" trace why "$room/dir" "$receive" "$first"
expect_text "$out" "^$first is before $receive, by 1 message:" "why, the other way round"
run "$cairn" trace why "$room/dir" 0:1 1:1
expect_text "$out" "^0:1 and 1:1 are concurrent" "why not"
run "$cairn" trace why "$room/dir" 0:1 7:1
expect_code 2 "an event of nobody"

echo "- the diagram is an SVG with lines, cuts and what was undone"
run "$cairn" trace draw --from 1 --to 100000 --output "$room/all.svg" "$room/dir"
expect_code 0 "draw"
for what in "<svg xmlns" 'class="cut"' 'class="kept"' 'class="kill"' 'class="back"' "again 1</text>" "</svg>"; do
    grep -q "$what" "$room/all.svg" || show=$room/list fail "no $what in the diagram"
done
[ "$(grep -cE '>(process|again) [0-2]</text>' "$room/all.svg")" -eq 6 ] || fail "not six lines of programs"
run "$cairn" trace draw --from 900000 --output "$room/all.svg" "$room/dir"
expect_code 1 "nothing to draw"
grep -q "</svg>" "$room/all.svg" || fail "the diagram that was there is gone"

echo "- a new launch goes on from a snapshot: every rule is kept, and a line leads there"
CAIRN_KILL_WAITS=1 run "$cairn" run --quiet -n 2 --dir "$room/again" --clock vector --trace --interval 0.05 --kill 1@60% \
    -- "$jobs/heat" --size 40 --steps 100 --work 1000
expect_code 0 "a new launch"
run "$cairn" trace check "$room/again"
expect_code 0 "check of a new launch"
run "$cairn" trace draw --from 0 --to 9999 "$room/again"
[ "$(grep -B 1 '>again ' "$out" | grep -c 'class="back"')" -eq 2 ] ||
    fail "the new launch does not begin at the snapshot"
run "$cairn" trace draw "$room/again"
expect_text "$err" 'are drawn; --from' "the trace is longer than a diagram"
expect_text "$out" 'class="kill"' "the default diagram shows the failure"

echo "- receives from anybody, of which one could have got another message"
run "$cairn" run --quiet -n 3 --trace --dir "$room/race" -- "$tools/layer_race"
expect_code 0 "receives from anybody"
run "$cairn" trace check --races "$room/race"
expect_code 0 "races"
expect_text "$out" '^race: 0:[0-9]+ gets message [0-9]+ of [12], and asked for one from any source, and 0:' "races"
expect_text "$out" '^receives from anybody: 4, of which 1 could have taken another message$' "races"

echo "- the diagram in a browser, where a click tells the past of an event as \`why\` does; its folder has a name to be escaped"
strange="$room/<img src=x onerror=alert(1)> &amp;"
ln -s dir "$strange"
run "$cairn" trace draw --output "$room/page.html" "$strange"
expect_code 0 "draw a page"
run "$cairn" trace draw --output "$room/race.html" "$room/race"
expect_code 0 "draw another page"
if ! command -v node >/dev/null || ! command -v chromium >/dev/null; then
    left_out "no browser, or no node: nobody clicks the diagram"
else
    run node "$top/tests/mpi/trace/page.mjs" chromium "$room/page.html" "$cairn" "$strange" "$room/race.html"
    cat "$out"
    expect_code 0 "the diagram in a browser"
fi

echo "- other tools read it"
received=$(grep -cE ' receives (collective )?message ' "$room/list")
events=$(($(wc -l <"$room/list") - 1))
for format in chrome shiviz; do
    run "$cairn" trace export --format $format --output "$room/$format" "$room/dir"
    expect_code 0 "$format"
done
if command -v node >/dev/null; then
    run node "$top/tests/mpi/trace/exports.mjs" "$room/chrome" "$room/shiviz"
    show=$out expect_code 0 "chrome and shiviz"
    expect_text "$out" "^$joined flows, $events events$" "chrome and shiviz"
else
    left_out "no node: what is written for Chrome and ShiViz is not checked"
fi
run "$cairn" trace export --format dot --to 12 "$room/dir"
expect_code 0 "dot"
if command -v dot >/dev/null; then
    cp "$out" "$room/dot"
    run dot -Tplain "$room/dot"
    expect_code 0 "Graphviz"
    expect_text "$out" '^edge ' "Graphviz"
else
    left_out "no Graphviz"
fi
run "$cairn" trace export --format otf2 --output "$room/otf2" "$room/dir"
if grep -q 'built without' "$err"; then
    expect_code 2 "no OTF2"
    left_out "no OTF2"
else
    expect_code 0 "OTF2"
    run otf2-print "$room/otf2/traces.otf2"
    expect_code 0 "otf2-print"
    [ "$(grep -c '^MPI_RECV ' "$out")" -eq "$received" ] || fail "OTF2 has other messages"
fi
run "$cairn" trace export --format dot --from 99999999 "$room/dir"
expect_code 1 "an export of no event"
run "$cairn" trace list --process 99 "$room/dir"
expect_code 1 "events of a process that there is not"
expect_text "$err" 'no trace of rank 99' "events of a process that there is not"
run "$cairn" trace export --format xml "$room/dir"
expect_code 2 "an unknown format"

echo "- an MPI program: its collective calls have their names"
run "$cairn" run --quiet -n 2 --trace --dir "$room/mpi" -- "$tools/layer_exchange" 5 100
expect_code 0 "an MPI program"
run "$cairn" trace list "$room/mpi"
[ "$(grep -c 'local event: MPI_Allreduce$' "$out")" -eq 10 ] || show=$out fail "not 5 calls of MPI_Allreduce by each of 2"
run "$cairn" trace check "$room/mpi"
expect_text "$out" "broken rules: 0" "an MPI program"

echo "- a process without a trace is named, and no races are made up"
rm "$room"/mpi/trace/1.*.h5
run "$cairn" trace check "$room/mpi"
expect_text "$out" "^missing: the trace of process 1: " "a trace is missing"
expect_text "$out" "^races: not looked for" "a trace is missing"
run "$cairn" trace draw -o "$room/x.png" "$room/dir"
expect_code 2 "a picture of another kind"

echo "- without a trace"
mkdir "$room/empty"
run "$cairn" trace check "$room/empty"
expect_code 1 "no trace"
expect_text "$err" "no trace" "no trace"
report
