#!/usr/bin/env bash
# A request for a snapshot, or to stop, reaches the processes of a job and not the shell scripts around
# them; also from a host that has none of them. A program that does not use Cairn gets SIGTERM, and
# time.
. "$(dirname "$0")/../common.sh"
dir=$room/dir
cat >"$room/wrapper" <<'WRAPPER'
#!/usr/bin/env bash
"$@"
code=$?
echo "the wrapper saw status $code" >&2
exit $code
WRAPPER
chmod +x "$room/wrapper"
job=("$room/wrapper" "$jobs/bank" --accounts 10 --transfers 20000 --work 2000)

all_run() {
    ranks_show "$dir" 2 'phase running.* done [1-9]'
}

# disturb WHAT COMMAND...: SIGUSR1 brings a snapshot, SIGTERM the last one.
disturb() {
    local what=$1 first
    shift
    begin_slowly 2000 "$cairn" run --dir "$dir" -n 2 --interval off "$@" -- "${job[@]}"
    until_true 30 all_run || give_up "$what: it does not run"
    kill -USR1 "$pid"
    until_true 20 has_committed "$dir" || fail "$what: SIGUSR1: no snapshot"
    first=$(committed "$dir")
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    [[ $(committed "$dir") > $first ]] || fail "$what: SIGTERM: no last snapshot"
    expect_text "$err" 'the wrapper saw status 85' "$what" # mpirun ends the other when the first has ended so
    expect_no_text "$err" 'restart|killed' "$what"
    rm -rf "$dir"
}

echo "- shell scripts around the job"
disturb "a wrapper"

echo "- a program that does not use Cairn"
nap=$((100000 + $$)) # seconds that are this test's own
begin "$cairn" run --named-state --dir "$dir" -n 2 --grace 100000 -- sleep $nap
until_true 20 pgrep -f "^sleep $nap$" || fail "sleep does not run"
kill -INT "$pid"
finish
expect_code 85 "Ctrl-C on sleep"
expect_text "$err" 'without a snapshot, since no rank has joined' "Ctrl-C on sleep"
rm -rf "$dir"

cat >"$room/tidy" <<'TIDY'
#!/usr/bin/env bash
# Process 0 ends as soon as it is told to; process 1 puts its things in order first.
trap 'kill $! 2>/dev/null; [ "$OMPI_COMM_WORLD_RANK" -eq 0 ] || { sleep 1; echo "in order" >&2; }; exit 0' TERM
sleep 100000 &
echo up >&2
wait
TIDY
chmod +x "$room/tidy"
begin "$cairn" run --named-state --dir "$dir" -n 2 -- "$room/tidy"
both_up() { [ "$(grep -c '^up$' "$err")" -eq 2 ]; }
until_true 20 both_up || fail "a program that catches SIGTERM does not run"
kill -INT "$pid"
finish
expect_code 85 "a program that catches SIGTERM"
expect_text "$err" '^in order$' "a program that catches SIGTERM"
rm -rf "$dir"

run "$cairn" run --named-state --dir "$dir" -n 1 --hang-timeout 2 -- sleep 5
expect_code 0 "a program that says nothing"
expect_text "$err" 'sleep does not use Cairn' "a program that says nothing"
rm -rf "$dir"

echo "- all processes are on another host"
if [ "$(id -u)" -ne 0 ] || ! unshare --uts --mount true 2>/dev/null; then
    echo "SKIPPED: only root can make hosts"
    report
fi
cat >"$room/agent" <<'AGENT'
#!/usr/bin/env bash
host=$1
shift
exec unshare --uts --mount bash -c 'hostname "$0"; mount -t tmpfs tmpfs /dev/shm; exec bash -c "$*"' "$host" "$@"
AGENT
chmod +x "$room/agent"
export OMPI_MCA_plm_rsh_agent=$room/agent PRTE_MCA_plm_ssh_agent=$room/agent OMPI_MCA_reachable=weighted
echo "stone slots=2" >"$room/hosts"
disturb "another host" --hostfile "$room/hosts" --mpirun-args "-x LD_PRELOAD -x LINGER"

echo "- a job that catches the signal itself, on two hosts"
printf '%s slots=1\nstone slots=1\n' "$(uname -n)" >"$room/hosts"
begin "$cairn" run --dir "$dir" -n 2 --interval off --grace 100000 --hostfile "$room/hosts" -- "$jobs/coord"
until_true 30 "$cairn" kv --dir "$dir" --timeout 1 put a b || fail "coord does not serve"
kill -TERM "$pid"
finish
expect_code 0 "coord on two hosts"
report
