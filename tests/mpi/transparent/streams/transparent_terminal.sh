#!/usr/bin/env bash
# timeout: 120
# Runs in an interactive shell on a real terminal: typed input, the background, Ctrl-C and Ctrl-Z.
# shellcheck source-path=SCRIPTDIR source=../common.sh
# shellcheck disable=SC2016 # other shells expand these words
in_memory=yes
readme_form=yes
. "$(dirname "$0")/../common.sh"
heat=$(reachable "$jobs/heat")
shell='bash --norc --noediting +o history -i'
# shellcheck source-path=SCRIPTDIR source=../keyboard.bash
. "$(dirname "$0")/../keyboard.bash"

# Supervisors, launchers, ranks and programs. A keeper only waits, and so does a shell in vfork.
is_paused() {
    local id
    for id in $(supervisor) $(below "$(supervisor)"); do
        grep -Eq '^(Name:.cairn-keeper|State:.[TtZD])' "/proc/$id/status" || return 1
    done
}

is_writing() {
    inspect grep -Eq 'pipe_w|^0$' "/proc/$(supervisor)/wchan"
}

pause() {
    press '\032'
    expect_status 148
    await "all processes to pause" is_paused
    "$cairn" status "$dir" | grep -q 'running (paused)' || fail "$what: cairn status does not say that it is paused"
}

cat >"$work/add" <<'END'
sum=0
while printf 'after %s? ' "$sum" && read -r number; do sum=$((sum + number)); done
echo "the sum is $sum"
END

what="prompts, and a rollback"
echo "- $what"
start 'cairn --interval off --dir $D mpirun -n 1 bash add'
await_text "$screen" 'after 0\? '
enter 1
await_text "$screen" 'after 1\? '
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
enter 20
await_text "$screen" 'after 21\? '
kill_program 0
notes=$dir/log/mpirun.log
await_recoveries 1
enter 300
await_text "$screen" 'after 321\? '

what="Ctrl-Z, fg and Ctrl-C"
echo "- $what"
pause
start fg
await "the job to continue" test ! -e "$dir/status/paused"
press '\003'
expect_status 85

what="a resume in the background leaves the keyboard to the shell; after fg it reads on until Ctrl-D"
echo "- $what"
enter 'cairn resume $D &'
await_text "$notes" 'restarted from snapshot' 2
start 'sleep 0.3; [ -z "$(jobs -s)" ]'
start true # is waiting in the terminal while the shell sleeps
expect_status 0
expect_text "$screen" "status $((commands - 1)): 0\." "$what"
start fg
enter 4000
await_text "$screen" 'after 4321\? '
press '\004'
expect_status 0
expect_text "$screen" 'the sum is 4321' "$what"

what="a script and its step read the terminal, are paused, and are stopped by kill"
echo "- $what"
start 'cairn --interval off --dir $D bash -c "read -r x; echo script: \$x; mpirun -n 1 bash add"'
enter 50000
await_text "$screen" 'script: 50000'
enter 600000
await_text "$screen" 'after 600000\? '
pause
start 'kill %%; until ! kill -0 $(jobs -p) 2>/dev/null; do sleep 0.05; done'
expect_status 0
"$cairn" status "$dir" >"$room/status"
show=$room/status expect_text "$room/status" ': stopped' "$what"
show=$room/status expect_no_text "$room/status" WARNING "$what"
start 'cairn resume $D </dev/null'
expect_status 2
start 'cairn resume $D'
enter 7
press '\004'
expect_status 0
expect_text "$screen" 'the sum is 600007' "$what"

what="Ctrl-Z while the output waits for a reader that is paused too"
echo "- $what"
start 'cairn run --named-state -n 1 --dir $D-yes -- yes | { head -c 100000 >/dev/null && : >read && sleep 1000; }'
await "the first output" test -e "$work/read"
dir=$dir-yes await "a full pipe" is_writing
dir=$dir-yes pause
start 'kill -KILL %%'
expect_status 0

what="a pause that is longer than the timeouts of a job with named state"
echo "- $what"
known=$(wc -l <"$screen")
start "cairn run -n 2 --spares 1 --hang-timeout 3 --wait-timeout 3 --interval off --dir \$D-heat -- $heat" \
    '--steps 10000000 --work 200000'
dir=$dir-heat
await "the ranks" ranks_show "$dir" 2 ' step [1-9]'
pause
sleep 3.5
start fg
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
pause
run "${as_user[@]}" "$cairn" stop --strict "$dir"
expect_code 0 "$what: cairn stop"
tail -n +"$known" "$screen" >"$room/rest"
show=$room/rest expect_no_text "$room/rest" 'restart|recovered|lost|no progress|within' "$what"

enter exit
finish
expect_none_left "the end"
report
