#!/usr/bin/env bash
# timeout: 180
# What a run shows of its snapshots: the bar on a real terminal and the same figures in `status`,
# the next snapshot, the first one, and the cost in the last line.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../script/common.sh
. "$(dirname "$0")/../script/common.sh"
# shellcheck source=tests/mpi/run/status.bash
. "$(dirname "$0")/status.bash"
command -v script >/dev/null || skip "util-linux's script is missing"

heat=$(reachable "$jobs/heat")
slow_disk=("RATION=$room/ration" "LD_PRELOAD=$(reachable "$tools/preload_ration.so")")
screen=$room/screen
size='[0-9.]+ [KM]iB'
protected="this run is protected: its state is saved in $dir"
share='[0-9.]+ m?s \([0-9.]+%\)'
cost="Cairn paused the job for $share(, spent $share on tracking files)?, wrote $size"

# ration BYTES PATTERN
ration() {
    printf '%s %s' "$1" "$2" >"$room/ration.new" && mv "$room/ration.new" "$room/ration"
}

# on_terminal ARG...: begins `cairn` on a terminal of 100 columns.
on_terminal() {
    begin "${as_user[@]}" SHELL=/bin/bash script -qfec \
        "stty cols 100; exec env $(printf '%q ' "${slow_disk[@]}" "$cairn" "$@")" /dev/null
    ln -sf "$out" "$screen"
    show=$screen
}

await_bar() {
    await_text "$screen" "\[#*\.*\] $1"
}

# Every bar fits, begins on an empty line, and is erased before anything else is written. $room/left
# gets what stays on the screen.
expect_tidy() {
    local text=$room/text
    tr '\n' '\a' <"$screen" >"$text"
    ! grep -aPq '\r[^\r\a]+\x1b\[K(?!\r[^\a])' "$text" || fail "$what: a bar is left behind"
    ! grep -aPq '[^\a](?<!\x1b\[K)\r[^\r\a]*\x1b\[K' "$text" || fail "$what: a bar has overwritten a line"
    ! grep -aPq '\r[^\r\a]{100,}\x1b\[K' "$text" || fail "$what: a bar is too wide"
    sed 's/\r[^\r]*\x1b\[K//g; s/\r$//' "$screen" >"$room/left"
}

request_snapshot() {
    kill -USR1 "$(sed -n 's/^process \([0-9]*\) on .*/\1/p' "$dir/lock")"
}

what="the next snapshot"
on_terminal run --dir "$dir" -n 2 --interval 1h --grace "$patience" -- "$heat" --size 1400 --steps 100000 --work 200000
await_status "$dir" '"next_snapshot":\{"time":"20[^"]*Z","seconds":3[0-9]{3}\.[0-9]*,"why":"as --interval says"'
expect_status "$dir" '"interval":3600' "\"seconds_at_risk\":$positive" '"transfer":null'
expect_status "$dir" "\"seconds_to_stop\":$positive"
expect_report "$dir" '^  a stop +would take about [0-9.]+ s$'
expect_report "$dir" '^  next snapshot in (1 h|5. min).*: as --interval says$' '^  at risk +[0-9.]+ m?s of work$'

what="a long snapshot"
ration 2000000 '*/snapshots/*'
request_snapshot
await_bar "saving snapshot 1: $size of 15.0 MiB, [0-9]+ s left"
await_status "$dir" '"transfer":\{"kind":"saving","snapshot":1,"bytes_done":[1-9][0-9]{6},"bytes_total":156800..,'
expect_report "$dir" "^  under way +saving snapshot 1: $size of 15.0 MiB, [0-9]+ s left$"
expect_text "$screen" "$(grep -Eo 'saving.* MiB,' "$room/report")" "$what: the bar has other figures"
expect_no_text "$screen" protected "$what"
rm "$room/ration"
await_text "$screen" "$protected"
await_status "$dir" '"transfer":null'
stop_run "$dir"
expect_tidy
expect_count "$room/left" "^cairn: run: $protected$" 1

what="a long restore"
ration 2000000 '*/snapshots/*'
on_terminal resume "$dir"
await_bar "checking snapshot 2: $size of 15.0 MiB, [0-9]+ s left"
ration 11000000 '*/snapshots/*'
await_bar "restoring snapshot 2: $size of 15.0 MiB, [0-9]+ s left"
await_status "$dir" '"transfer":\{"kind":"restoring","snapshot":2,"bytes_done":[1-9]'
rm "$room/ration"
await_status "$dir" '"phase":"computing".*"transfer":null'
request_snapshot
await_status "$dir" '"snapshot":\{"number":3'
stop_run "$dir"
expect_tidy
expect_no_text "$screen" protected "$what"

what="a long restore of a process image"
fresh
# shellcheck disable=SC2016 # the program expands it
begin_transparent -n 1 --interval off -- sh -c 'text=$(head -c 6M /dev/urandom | base64); echo ready
    until [ -e end ]; do sleep 0.1; done; echo "${#text}"'
await_text "$out" ready
stop_run "$dir"
ration 2000000 '*/snapshots/*' # the image is read only once, while it is checked
on_terminal resume "$dir"
await_bar "checking snapshot [0-9]+: $size of $size, [0-9]+ s left"
rm "$room/ration"
touch "$work/end"
finish
expect_code 0 "$what"
expect_tidy
expect_text "$room/left" '^8498984$' "$what"

what="a long rollback"
fresh
head -c 8M /dev/urandom | "${as_user[@]}" tee "$work/table" >"$room/table"
begin_transparent -n 1 --interval off -- sh -c 'echo ready; until [ -e go ]; do sleep 0.1; done
    [ -e end ] || : >table; until [ -e end ]; do sleep 0.1; done'
await_text "$out" ready
take_snapshot
touch "$work/go"
await "the emptied file" test ! -s "$work/table"
kill_job
touch "$work/end"
ration 4000000 '*/journal/segment-*'
on_terminal resume "$dir"
await_bar "rolling back files: [4-9][0-9]% of a journal of 8.0 MiB"
await_status "$dir" '"transfer":\{"kind":"rollback","snapshot":1,"bytes_done":[1-9]'
expect_report "$dir" '^  under way +rolling back files: [4-9][0-9]% '
rm "$room/ration"
finish
expect_code 0 "$what"
expect_tidy
cmp "$work/table" "$room/table" || fail "$what: the file is not as it was"

# The step completes a line, and then leaves one open, while its snapshot is held up.
write_job <<'JOB'
mpirun -n 1 sh -c 'echo one; until [ -e two ]; do sleep 0.1; done; echo two
    until [ -e three ]; do sleep 0.1; done; printf th; until [ -e end ]; do sleep 0.1; done; echo ree'
JOB
step_saves='"listed":.*"seconds_at_risk":[0-9][^"]*"transfer":\{"kind":"saving","snapshot":1,"bytes_done":[0-9]+,'

what="a step on a terminal"
fresh
ration 0 '*/steps/*/snapshots/*'
on_terminal --dir "$dir" --interval 0.5 -- "$job"
await_bar "step 1: saving snapshot 1: [0-9.]+ [KMi]*B of $size"
touch "$work/two"
await_text "$screen" 'step 1: saving' 2
touch "$work/three"
await_text "$screen" $'\\[Kth$'
await_status "$dir" "$step_saves"
expect_report "$dir" '^ {33}under way +saving snapshot 1: ' '^ {33}next snapshot .*: as --interval says$' \
    '^ {33}at risk +[0-9.]+ m?s of work$' '^  at risk .* of the script itself$'
rm "$room/ration"
await "the step's snapshot" has_step_events 1 snapshot 1
touch "$work/end"
finish
expect_code 0 "$what"
expect_tidy
[ "$(grep -v '^cairn: ' "$room/left")" = $'one\ntwo\nthree' ] || show=$room/left fail "$what: the output"
expect_count "$room/left" 'is protected' 1
expect_text <(tail -n 1 "$room/left") \
    "0 restarts, last committed snapshot [0-9]+; $cost, frees $size and keeps [0-9.]+ (Ki)?B on disk$" "$what"

what="a launcher on a terminal is protected only once its program is saved"
fresh
rm -f "$room/ration"
on_terminal --dir "$dir" --interval off mpirun -n 1 sh -c 'echo one; until [ -e end ]; do sleep 0.1; done'
await_text "$screen" '^one'
expect_count "$screen" 'is protected' 0
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null
await_text "$screen" "$protected"
stop_run "$dir"
touch "$work/end"
on_terminal resume "$dir"
finish
expect_code 0 "$what"
expect_text "$screen" '; since the resume, Cairn ' "$what"

what="a step in a log"
fresh
ration 0 '*/steps/*/snapshots/*'
begin "${as_user[@]}" "${slow_disk[@]}" "$cairn" run --script --dir "$dir" --interval 0.5 -- "$job"
await_status "$dir" "$step_saves"
rm "$room/ration"
touch "$work"/{two,three,end}
finish
expect_code 0 "$what"
[ "$(cat "$out" "$err")" = $'one\ntwo\nthree' ] || fail "$what: the log is not the script's"
expect_no_text "$dir/log/mpirun.log" 'saving|protected' "$what"

for quiet in '' --quiet; do
    what="a pipe $quiet"
    fresh
    ration 0 '*/snapshots/*'
    begin_lasting 2000 "${as_user[@]}" bash -c 'env "$@" 2>&1 | cat' - "RATION=$room/ration" \
        "${slow_disk[1]}:$(reachable "$tools/preload_linger.so")" \
        "$cairn" run ${quiet:+"$quiet"} --dir "$dir" -n 1 --interval 0.2 -- "$heat" --steps 200 --work 2000
    await_status "$dir" '"transfer":\{"kind":"saving"'
    rm "$room/ration"
    await_status "$dir" '"snapshots":\{"count":[1-9]'
    let_go
    finish
    expect_no_text "$out" $'\r|\e|saving' "$what"
    expect_count "$out" "^cairn: run: $protected$" "$((${#quiet} == 0))"
    expect_count "$out" "^cairn: run: done in .*; $cost and keeps $size on disk$" "$((${#quiet} == 0))"
done
report
