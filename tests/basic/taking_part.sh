#!/usr/bin/env bash
# A job asks for its own snapshots and stops, counts its resumes, and holds snapshots off.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

# run_to STATUS COMMAND...
run_to() {
    start "${@:2}"
    finish
    expect_code "$1" "$what"
}

# expect_results LINE...: the job has written exactly these.
expect_results() {
    expect_lines "$results" "$what" "$@"
    rm -f "$results" "$room/open"
}

status_says() {
    must cairn status
    grep -q "$1" "$said"
}

what="a script that is resumed from its own snapshot and stop"
dir=$work/cairn-job.sh
write_job <<EOF
set -e
cd /
cairn status | grep ': running' >/dev/null
echo "first \$(cairn status --resumes)" >>'$results'
echo "snapshot \$(cairn snapshot) \$(cairn status --resumes)" >>'$results'
until [ -e '$room/open' ]; do sleep 0.1; done
cairn stop
cairn status | grep ': running' >/dev/null
echo "last \$(cairn status --resumes)" >>'$results'
EOF
start cairn --interval off "$job"
await_text "$results" '^snapshot 1 0'
kill_job
: >"$room/open"
run_to 85 cairn --interval off "$job"
mv "$dir" "$work/moved"
run_to 0 cairn resume moved
expect_results 'first 0' 'snapshot 1 1' 'last 2'
expect_no_text "$err" warning "$what"

what="a stop during a hold"
write_job <<EOF
for command in snapshot stop; do
    cairn hold cairn \$command 2>/dev/null
    echo "\$command \$?" >>'$results'
done
cairn hold sh -c 'echo held >>"$results"; until [ -e "$room/open" ]; do sleep 0.1; done
    echo "left \$(cairn status --resumes)" >>"$results"; exit 7'
echo "status \$?" >>'$results'
until [ "\$(cairn status --resumes)" = 1 ]; do sleep 0.1; done
EOF
start cairn --interval off "$job"
await_text "$results" '^held'
must cairn stop --timeout 0
await_text "$dir/log/events.jsonl" '"event":"stop"'
: >"$room/open"
finish
expect_code 85 "$what"
run_to 0 cairn --interval off "$job"
expect_results 'snapshot 2' 'stop 2' held 'left 0' 'status 7'

what="a hold that outlasts the grace period"
write_job <<EOF
cairn snapshot >/dev/null
cairn hold sh -c 'echo "held \$(cairn status --resumes)" >>"$results"; until [ -e "$room/open" ]; do sleep 0.1; done'
EOF
start cairn --interval off --grace 1 "$job"
await_text "$results" '^held'
await "a status that names the hold ($what)" status_says 'keeps snapshots away'
expect_said 'a stop +may take its whole grace period'
"${as_user[@]}" cairn stop >"$said" 2>&1 </dev/null
code=$?
expect_code 73 "$what: cairn stop"
stop_run --force
expect_text "$err" 'no last snapshot was taken: .*keeps snapshots away' "$what"
: >"$room/open"
run_to 0 cairn --interval off --grace 1 "$job"
expect_results 'held 1'

what="a snapshot that a hold has put off"
rm -rf "$dir"
write_job <<EOF
cairn hold sh -c 'echo held >>"$results"; until [ -e "$room/open" ]; do sleep 0.1; done'
# The snapshot is taken between the holds, but may be committed during the second.
cairn hold sh -c 'until cairn list "$dir" | grep -q "yes\$"; do sleep 0.1; done; echo 1 >>"$results"'
EOF
start cairn -v --interval off "$job"
await_text "$results" '^held'
must cairn snapshot --timeout 0
await "an attempt that fails ($what)" grep -rq 'for a passing reason' "$dir/log"
: >"$room/open"
finish
expect_code 0 "$what"
expect_results held 1

what="a stop during a held step"
write_job <<EOF
cairn hold ${mpirun[*]} -n 1 sh -c 'echo held >>"$results"; until [ -e "$room/open" ]; do sleep 0.1; done
    echo "left \$(cairn status --resumes)" >>"$results"'
until [ "\$(cairn status --resumes)" = 1 ]; do sleep 0.1; done
EOF
rm -rf "$dir"
start cairn -v --interval off "$job"
await_text "$results" '^held'
! grep -rq 'is tried again' "$dir/log" || fail "$what: the step has waited for its own hold"
must cairn stop --timeout 0
await "an attempt of the step that fails ($what)" grep -rq 'until the step ends' "$dir/log"
: >"$room/open"
finish
expect_code 85 "$what"
run_to 0 cairn --interval off "$job"
expect_results held 'left 0'

command -v python3 >/dev/null || report
cp "$top/packaging/python/under_cairn.py" "$work"
cat >"$work/part.py" <<'EOF'
import under_cairn as job

with job.hold():
    try:
        refused = job.snapshot()
    except job.Error:
        refused = "refused"
saved = job.snapshot() is not None
job.stop()
with open("results.txt", "a") as results:
    print(refused, saved, job.resumes(), job.active() and job.status()["state"], file=results)
EOF
what="the module without Cairn"
must python3 part.py
expect_results 'None False 0 False'

write_job <<<"${mpirun[*]} -n 1 python3 part.py"
for line in "python3 part.py" "${mpirun[*]} -n 1 python3 part.py" "$job"; do
    what="the module in: cairn $line"
    read -r -a words <<<"$line"
    : >"$err"
    run_to 85 cairn "${words[@]}"
    run_to 0 cairn "${words[@]}"
    expect_results 'refused True 1 running'
    expect_no_text "$err" warning "$what"
done
report
