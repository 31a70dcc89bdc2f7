#!/usr/bin/env bash
# timeout: 120
# `cairn serve` for a run of `cairn run`: the address that it prints, and stopping and resuming.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
. "$(dirname "$0")/serve_common.bash"
has_serve || skip "built without libmicrohttpd"
cd "$room" || exit 1
unset CAIRN_DIR
root='' key=''
dir=$room/cairn-heat
clean_up_more() { end_resumed "$dir"; }

# ask METHOD PATH [CURL OPTION...]
ask() {
    curl -sS -X "$1" -H "Authorization: Bearer $key" "${@:3}" "$root/v1/$2"
}
shows() {
    ask GET "$1" >"$room/response" && grep -Eq "$2" "$room/response"
}
# await_response PATH PATTERN
await_response() {
    until_true 30 shows "$1" "$2" || show=$room/response give_up "$1 never has $2"
}

echo "- without a run"
run "$cairn" serve
expect_code 2 "no run directory"

echo "- it finds DIR, and its address signs in only this user"
cp "$jobs/heat" heat
begin "$cairn" run -n 2 --interval 0.2 --restarts 1 -- ./heat --size 24 --steps 100000 --work 10000
until_true 30 has_committed "$dir" 1 || give_up "no snapshot"
serve_for_browser
await_response jobs/current '"state":"running".*"directory":"cairn-heat"'
[ "$(key=wrong ask GET jobs -o /dev/null -w '%{http_code}')" = 401 ] || fail "a wrong token signs in"
! grep -qFf <(awk '!/^#/ { print $2 }' "$dir/serve.tokens") "$room/address" "$room/server.err" ||
    fail "a token is printed"
if [ "$(id -u)" -eq 0 ] && has_ordinary_user "$(command -v curl)"; then
    run "${ordinary[@]}" curl -sS -H "Authorization: Bearer $key" "$root/v1/jobs"
    expect_text "$out" '"status":401.*only the user who started the server' "another user with the address"
fi

echo "- a failure, and a stop"
must_kill "$(rank_pid "$dir" 1)"
await_response jobs/current/timeline '"kind":"recovery".*"kind":"failure","text":"[^"]*rank 1 was killed'
await_response jobs/current/output 'restart 1 of 1'
ask DELETE jobs/current >/dev/null
finish
await_response jobs/current '"state":"stopped".*"percent":.*"exit":85'
await_response jobs/current/processes '"state":"stopped".*"state":"stopped"'
"$cairn" status --json | tr -d ' \n' >"$room/status"
ask GET jobs/current/summary | tr -d ' ' >"$room/summary"
for member in '"state":"[a-z]*"' '"progress":{[^}]*}' '"failures":\[[^]]*\]' '"availability":[0-9.]*'; do
    expect_text "$room/summary" "${member//[{\}]/.}" "the summary"
    [ "$(grep -o "$member" "$room/status")" = "$(grep -o "$member" "$room/summary")" ] ||
        show=$room/summary fail "cairn status has another $member"
done

echo "- resuming needs the role, and reports a refusal of cairn resume"
key=$(awk '$1 == "write" { print $2 }' "$dir/serve.tokens") ask POST jobs/current | grep -q '"status":403' ||
    fail "the role write resumes"
mv heat moved
ask POST jobs/current >/dev/null
await_response operations/start-current '"status":"Failed".*"state":"stopped".*heat: No such file'
mv moved heat
ask POST jobs/current >/dev/null
await_response operations/start-current '"status":"Succeeded"'
await_response jobs/current/timeline '"kind":"computing".*"kind":"start".*"state":"stopped"'
[ "$(stat -c %a "$dir"/{log,serve.resume}/output | xargs)" = "600 600" ] || fail "the output is not private"
ask POST jobs/current | grep -q 'already running' || fail "a running job is resumed"

echo "- the resumed run outlives the server; scripts that set CAIRN_DIR read only the socket"
end_server "$server"
CAIRN_DIR=$dir "$cairn" serve >"$room/scripted" 2>"$room/server.err" &
server=$!
started+=("$server")
until_true 20 grep -q sock "$room/scripted" || give_up "the server does not start"
[ "$(cat "$room/scripted")" = "$dir/serve.sock" ] || show=$room/scripted fail "standard output has changed"
expect_text "$room/server.err" '^http://127.0.0.1:[0-9]+/#token=' "with CAIRN_DIR"
first=$server
serve_for_browser "$dir"
expect_text "$room/server.err" 'another server listens there.*continuing without it' "a second server"
await_response jobs/current '"state":"running"'
ask DELETE jobs/current >/dev/null
await_response operations/stop-current '"status":"Succeeded".*"state":"stopped"'

echo "- a run of a Slurm job is not resumed outside of it"
sed -i 's/"event":"start"/&,"job":4711/' "$dir/log/events.jsonl"
await_response jobs/current '"cannot_resume":"the run was in Slurm job 4711'
ask POST jobs/current | grep -q '"status":409.*sbatch' || fail "it is resumed on this host"

echo "- offsets in the output count the bytes that were dropped"
printf 'cairn: the first 1000 bytes of the output are not kept\nabcdef' >"$dir/log/output"
for query in from=1004=ef from=7=abcdef from=2000= tail=3=def tail=100=abcdef; do
    [ "$(ask GET "jobs/current/output?${query%=*}")" = "${query##*=}" ] || fail "output?${query%=*}"
done
end_server "$server"
end_server "$first"

echo "- Resume continues the file to which the run has printed"
for form in "" "run --named-state -n 1 --"; do
    [ -n "$form" ] || [ -x "$build/libexec/cairn/cairn-companion" ] || continue
    rm -rf cairn-sh && ln -s held hold
    # shellcheck disable=SC2086 # several words
    begin "$cairn" $form sh -c 'echo first; while [ -L hold ]; do sleep 0.1; done; echo last'
    until_true 30 grep -q first "$out" || give_up "cairn $form does not start"
    "$cairn" stop cairn-sh >/dev/null 2>&1
    finish
    rm hold
    serve_for_browser "$room/cairn-sh"
    ask POST jobs/current >/dev/null
    await_response jobs/current '"state":"finished"'
    until_true 30 test -e cairn-sh/serve.resume/exit
    [ "$(uniq "$out" | xargs)" = "first last" ] || show=$out fail "cairn $form: the file is not whole"
    end_server "$server"
done

echo "- root does not accept the tokens of another user"
if [ "$(id -u)" -eq 0 ] && chown 65534 "$dir/serve.tokens"; then
    limit=5 run "$cairn" serve --dir "$dir" --socket "$room/root.sock"
    expect_code 73 "another user's tokens"
    expect_text "$err" 'serve.tokens: belongs to another user' "another user's tokens"
else
    left_out "another user's tokens: only root can give a file away"
fi
report
