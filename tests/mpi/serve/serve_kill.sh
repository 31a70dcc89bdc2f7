#!/usr/bin/env bash
# timeout: 60
# wide
# covers: src/extras/serve
# kill -9 of `cairn serve`, of its job, and of both at once: nothing that was answered is lost, and an
# Idempotency-Key is honoured.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/serve_common.bash"
command -v node >/dev/null || skip "no node here"
has_serve || skip "built without libmicrohttpd"
dir=$room/dir
mkdir "$dir"
clean_up_more() { end_jobs_in "$dir"; }

"$cairn" run --quiet -n 1 --dir "$dir" --interval off -- "$jobs/coord" --quiet >"$room/job" 2>&1 </dev/null &
job=$!
started+=("$job")
until_true 30 "$cairn" kv --dir "$dir" put first 1 >/dev/null 2>&1 || give_up "the job does not answer"
run node "$top/tests/mpi/serve/serve_kill.mjs" "$cairn" "$dir" "$jobs"
expect_code 0 "after all kills"
cat "$out" "$err"
[ "$(grep -c 'was killed (signal 9); restart' "$room/job")" -eq 2 ] || show=$room/job fail "the job was not killed twice"
"$cairn" stop "$dir" >/dev/null 2>&1
pid=$job
finish
report
