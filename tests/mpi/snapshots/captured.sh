#!/usr/bin/env bash
# timeout: 180
# Captured state in the runtime, with a job that checks its hooks and the bytes that it gets back:
# all levels, recovery in place, refusals, and what `pruned` is told.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

dir=$room/dir control=$room/control log=$room/control/log
large_mib=24 # where page faults or memory are measured

# [mib=SIZE] start WHAT OPTION...: a new run, whose log does not roll back.
start() {
    what=$1
    job=("$tools/program_captured" "$control" "${mib:-4}")
    echo "- $what"
    rm -rf "$dir" "$control" && mkdir "$control" && : >"$log"
    begin "$cairn" run --no-undo-files --dir "$dir" "${@:2}" -- "${job[@]}"
}
# await_logged COUNT PATTERN: lines of the job's log.
await_logged() {
    await_within 30 "$1 lines of '$2' in the log" has_lines "$log" "$2" "$1"
}
await_more() {
    await_logged $(($(grep -cE "$2" "$log") + $1)) "$2"
}
kill_rank() {
    must_kill "$(awk -v rank="$1" '$1 == rank && $2 == "began" { pid = $5 } END { print pid }' "$log")"
}
end_job() {
    touch "$control/end"
    finish
    expect_code 0 "$what"
    expect_no_text "$err" BROKEN "$what"
}

mib=$large_mib start "a relaunch, page faults and pruning" -n 2 --interval 0.05 --keep 3
await_logged 2 '^1 pruned [2-9]'
touch "$control/together"
await_more 3 '^0 captured'
rm "$control/together"
kill_rank 1
await_logged 2 ' began [1-9]'
await_more 3 '^1 captured'
stop_run "$dir"
awk '$2 == "captured" && $5 > 2 { exit 1 }' "$log" || show=$log fail "$what: a capture took page faults"
oldest=$(find "$dir/snapshots" -name snapshot.h5 | sort | head -n 1 | grep -oE '[0-9]{6}/snapshot' | tr -dc 0-9)
awk -v oldest="$oldest" '$2 == "pruned" && $3 > oldest + 0 { exit 1 }' "$log" ||
    show=$log fail "$what: pruned beyond snapshot $oldest"

echo "- another number of ranks, and a job without such state"
run "$cairn" run -n 3 --dir "$dir" -- "${job[@]}"
expect_text "$err" 'resumes only with -n 2, not with -n 3' "another number of ranks"
expect_no_text "$err" 'restart [0-9]' "another number of ranks"
[ "$code" -ne 0 ] || fail "another number of ranks: status 0"
touch "$control/plain"
run "$cairn" run -n 2 --dir "$dir" -- "${job[@]}"
expect_text "$err" 'was taken with --transparent' "a job without captured state"

start "refusals" -n 2 --interval 0.05
await_logged 1 '^1 captured'
touch "$control/again"
await_logged 3 '^1 refused'
rm "$control/again"
await_more 2 '^1 captured'
expect_no_text "$err" 'snapshot [0-9]+' "$what: temporary ones are quiet"
touch "$control/unsynced"
await_message 'not written: the journal cannot be synced'
failed=$(sed -n 's/.*snapshot \([0-9]*\) not written.*/\1/p' "$err" | head -n 1)
[ ! -e "$dir/snapshots/$(printf %06d "$failed")/process-000001.h5" ] || fail "$what: a part without its sync"
mv "$control/unsynced" "$control/never"
"$cairn" stop --force "$dir" >/dev/null 2>&1
finish
expect_text "$err" 'without a last snapshot: the program of rank 1 cannot be saved; the work since snapshot' "$what"

mib=$large_mib start "the memory of a rank, and the cost of a snapshot" -n 1 --mtbf 0.3
await_logged 1 ' began'
rank=$(awk '{ print $5; exit }' "$log")
peak() {
    awk '$1 == "VmHWM:" { print $2 }' "/proc/$rank/status"
}
await_logged 1 ' captured' # a quarter of the size, and all that writing a part needs
await_logged 1 ' pruned'
before=$(peak)
await_logged 4 ' captured'
[ $(($(peak) - before)) -le $((large_mib * 1024 * 3 / 4 + 4096)) ] || fail "$what: it grew from $before to $(peak) KiB"
end_job
expect_text "$err" 'one takes [0-9.]*[1-9][0-9]* s, so the interval is' "$what"

mib=2080 start "a first snapshot of 520 MiB does not wait for the pages of a copy" -n 1 --interval off
await_logged 1 ' began'
"$cairn" snapshot "$dir" >/dev/null 2>&1 || fail "$what: no snapshot"
end_job
awk '$2 == "captured" && $7 > 500 * 2^20 { found = 1 } END { exit !found }' "$log" || show=$log fail "$what"

start "a stop when nothing can be saved" -n 2 --interval off
await_logged 2 ' began'
touch "$control/never"
"$cairn" stop --force "$dir" >/dev/null 2>&1
finish
expect_text "$err" 'without a last snapshot: the program of rank 1 cannot be saved; nothing was saved' "$what"

for copies in none partner xor; do
    interval=shared=off,memory=0.05
    [ $copies != none ] || interval=0.05
    start "recovery in place, copies: $copies" -n 3 --spares 2 --copies $copies --interval $interval
    for rank in 1 0; do
        await_more 3 "^$rank captured"
        kill_rank $rank
        await_logged $((3 * (2 - rank))) ' began [1-9]'
    done
    await_more 4 '^0 captured'
    end_job
    expect_no_text "$err" 'restart [0-9]' "$what"
    [ $copies = none ] || expect_no_text "$log" pruned "$what: a launch may start from the beginning"
done

start "local snapshots that are flushed" -n 2 --local "$room/local" --interval shared=off,local=0.05,flush=0.1 --keep 1
await_logged 2 '^1 pruned'
kill_rank 0
await_logged 2 ' began [1-9]'
[ -z "$(find "$room/local" "$dir" -name 'process-*.h5*' ! -perm 600 2>/dev/null)" ] ||
    fail "$what: a part is not private"
end_job

local=(-n 2 --local "$room/local" --interval)
start "a local snapshot that a launch has passed over" "${local[@]}" shared=off,local=0.05
await_logged 3 '^1 captured'
kill_launch() {
    local ranks
    mapfile -t ranks < <(mpirun_of "$pid" && ranks_of "$pid")
    must_kill "$pid" "${ranks[@]}" 2>/dev/null
}
kill_launch
mv "$room/local" "$room/away"
begin "$cairn" run --dir "$dir" "${local[@]}" shared=off,local=1000 -- "${job[@]}"
await_logged 4 ' began 0'
"$cairn" kv --dir "$dir" put written after >/dev/null || fail "$what: the log takes no writes"
kill_launch
rm -rf "$room/local" && mv "$room/away" "$room/local"
begin "$cairn" run --dir "$dir" "${local[@]}" shared=off,local=1000 -- "${job[@]}"
await_logged 6 ' began'
end_job
expect_no_text "$log" 'began [1-9]' "$what"
report
