#!/usr/bin/env bash
# Without pidfd_open and pidfd_send_signal (Linux 4.18, old container profiles) `cairn run` still
# stops a job with a last snapshot, signals a plain program, and kills what a launch leaves behind.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
old_kernel=$tools/preload_no_pidfd.so
LD_PRELOAD=$old_kernel env true || skip "seccomp filters are not allowed here"

echo "- SIGTERM takes a last snapshot"
LD_PRELOAD=$old_kernel begin_lasting 1000 "$cairn" run --dir "$room/heat" -n 2 --interval off -- \
    "$jobs/heat" --size 32 --steps 100000 --work 1000
until_true 30 rank_shows "$room/heat" 1 'phase running.* done [1-9]' || give_up "heat does not run"
kill -TERM "$pid"
finish
expect_code 85 "SIGTERM"
has_committed "$room/heat" || fail "SIGTERM: no last snapshot"

echo "- a plain program gets SIGTERM; a detached child of a failed launch is killed"
cat >"$room/plain" <<'PLAIN'
#!/usr/bin/env bash
if [ "$CAIRN_LAUNCH" = 0 ]; then
    setsid sleep 1000 >/dev/null 2>&1 &
    echo $! >"$1"
    until [ "$(cat /proc/$!/comm)" = sleep ]; do :; done
    kill -KILL $$
fi
trap 'echo "got SIGTERM" >&2; exit' TERM
sleep 1000 &
echo "is up" >&2
wait
PLAIN
chmod +x "$room/plain"
LD_PRELOAD=$old_kernel begin "$cairn" run --named-state --dir "$room/dir" -n 1 -- "$room/plain" "$room/child"
until_true 30 grep -q '^is up$' "$err" || give_up "no second launch"
child=$(cat "$room/child")
is_dead "$child" || { fail "a process of the failed launch lives on" && kill "$child"; }
kill -TERM "$pid"
finish
expect_code 85 "a plain program"
expect_text "$err" '^got SIGTERM$' "a plain program"
report
