#!/usr/bin/env bash
# timeout: 400
# A repeated line gives its pipe all output, unless the earlier lines are still where the pipe leads.
# shellcheck disable=SC2016 # the user's shell expands the lines
in_memory=yes
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"
doubt='cannot tell whether its reader has kept the earlier lines. Add --new-lines .* or --all-lines'
loop='while read -r line; do echo "$line" >>log; done'

# new_run WHAT: ./count prints "line N" once the file N exists, and ends when `end` does. These files
# lie where no rollback changes them. The lines use $job for the command.
new_run() {
    what="$job: $1"
    echo "- $what"
    fresh
    printed=0
    cat >"$work/count" <<END
#!/bin/sh
n=1
until [ ! -e $room/state/\$n ] && [ -e $room/state/end ]; do
    if [ -e $room/state/\$n ]; then echo "line \$n"; n=\$((n + 1)); else sleep 0.05; fi
done
END
    printf '#!/bin/sh\nmpirun -n 1 ./count\n' >"$work/steps"
    chmod 755 "$work"/{count,steps}
}

begin_line() {
    begin "${as_user[@]}" "job=$job" setsid --wait bash -o pipefail -c "$1"
}

has_printed() {
    grep -qsx "line $printed" "$work"/cairn-*/transparent/*/output/rank-000000
}

print_next() {
    touch "$room/state/$((printed += 1))"
    await "line $printed" has_printed
}

# leg LINE: the run prints one more line, and is stopped.
leg() {
    begin_line "$1"
    print_next
    ask_to_stop
    finish
}

# last_leg LINE [STATUS]: it prints one more line, and ends.
last_leg() {
    touch "$room/state/$((printed += 1))" "$room/state/end"
    begin_line "$1"
    finish
    expect_code "${2:-0}" "$what: $1"
}

# refused LINE: Cairn cannot tell what its reader has kept, so nothing runs.
refused() {
    begin_line "$1"
    finish
    expect_code 66 "$what: $1"
    expect_count "$err" "$doubt" 1
}

# expect_numbered_lines FILE [FIRST]: it has each line from that one on once, apart from Cairn's
# messages.
expect_numbered_lines() {
    diff <(seq -f 'line %g' "${2:-1}" "$printed") <(gzip -dcf "$work/$1" | grep -v '^cairn: ') >"$room/difference" ||
        show=$room/difference fail "$what: $1 differs after line $printed"
}

# expect_quiet FILE [FIRST]: the same, without a warning.
expect_quiet() {
    expect_numbered_lines "$@"
    expect_no_text "$err" 'cannot tell|tee -a' "$what: $1"
}

for job in ./count ./steps 'mpirun -n 1 ./count'; do
    new_run "a new reader gets all lines, and one that appends gets the new ones"
    leg 'cairn $job | tee log'
    leg 'cairn $job 2>&1 | tee log'
    expect_quiet log
    leg 'cairn $job | tee -a log'
    expect_quiet log
    leg 'cairn $job | gzip >out.gz'
    expect_quiet out.gz
    last_leg 'cairn $job | wc -l'
    [ "$(<"$out")" = "$printed" ] || fail "$what: wc counts $(<"$out") of $printed lines"

    new_run "a reader that stores the lines by itself gets none of them twice"
    leg "cairn \$job | $loop"
    touch "$room/state/end" # a start that is not refused must not wait
    refused "cairn \$job | $loop"
    last_leg "cairn --new-lines \$job | $loop"
    expect_quiet log

    new_run "head ends the run, so even a log that has the first line gets it again"
    begin_line 'cairn $job | head -n 1 >log'
    print_next
    while still_lives "$pid"; do touch "$room/state/$((printed += 1))" && nap 0.1; done
    finish
    last_leg 'cairn $job | tee -a log'
    sed -i 1d "$work/log"
    expect_quiet log
    expect_dirs 1
done

job=./count
new_run "another terminal is told where all lines are, and the same one is not"
note='this terminal gets only the new lines .* all lines are in .*/rank-000000'
begin_line "script -qec 'cairn $job; until [ -e $room/state/again ]; do sleep 0.05; done; cairn $job' log"
for _ in 1 2; do
    print_next
    ask_to_stop
    touch "$room/state/again" # A run that begins while `cairn stop` waits is stopped too.
done
finish
expect_no_text "$work/log" "$note" "$what"
last_leg 'script -qec "cairn $job" log'
expect_count "$work/log" "$note" 2

new_run "on a terminal the user is asked"
leg "cairn \$job | $loop"
touch "$room/state/end"
echo "cairn $job | $loop" >"$work/line"
refused 'echo | script -qec "bash -o pipefail line" /dev/null >&2'
last_leg 'echo n | script -qec "bash -o pipefail line" /dev/null'
expect_text "$out" 'Give it only the new lines' "$what"
expect_numbered_lines log

new_run "a log that the line has inherited counts only if the line has no result of its own"
leg 'cairn $job >>log'
leg 'exec >>log; cairn $job | cat'
expect_quiet log
leg 'exec >>outer; echo other; SLURM_JOB_ID=1 cairn $job | tee all'
expect_quiet all
leg 'exec >>log; cairn $job | wc -l'
[ "$(tail -n 1 "$work/log")" = 4 ] || show=$work/log fail "$what: wc has not got all lines"

new_run "a file stays exact if a pipe has had all lines in between"
leg 'cairn $job >>log'
leg 'cairn $job | cat >all'
expect_quiet all
leg 'cairn $job >>log'
expect_quiet log
leg 'cairn $job | cat | tee -a log | cat'
expect_quiet log
leg 'cairn $job 2>&1 | tee -a new'
expect_quiet new
leg 'cairn resume | cat >rest'
expect_numbered_lines rest "$printed"

new_run "a loop into one pipe gives it each line once"
begin_line 'until cairn $job; do :; done | gzip >out.gz'
print_next
ask_to_stop
print_next
touch "$room/state/end"
finish
expect_quiet out.gz

# sockets.py PATH COMMAND...: the command prints to a server at that path, or to a pair of sockets.
cat >"$room/sockets.py" <<'END'
import socket, subprocess, sys
if sys.argv[1] == "pair":
    ours, theirs = socket.socketpair()
else:
    server, theirs = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
    server.bind(sys.argv[1])
    server.listen()
    theirs.connect(sys.argv[1])
    ours = server.accept()[0]
reader = subprocess.Popen("cat", stdin=ours)
ours.close()
command = subprocess.Popen(sys.argv[2:], stdout=theirs)
theirs.close()
reader.wait()
sys.exit(command.wait())
END

new_run "where it cannot be told, the user must choose"
leg 'cairn $job | gzip >out.gz'
touch "$room/state/end"
refused 'all=$(cairn $job)'
refused 'cairn $job | cat | python3 -c "import sys; sys.stdin.read()"'
refused 'echo "line 1" >rest; cairn $job | tee -a rest | wc -l'
refused "python3 $room/sockets.py server cairn \$job >rest"
cp "$(command -v cat)" "$work" && chmod 111 "$work/cat" # like sshd, it then hides its descriptors
refused 'cairn $job | ./cat >rest'
refused 'cairn $job | gzip >>out.gz'
rm "$room/state/end"
leg 'all=$(cairn --all-lines $job); echo "$all" >all'
expect_quiet all
leg "python3 $room/sockets.py pair cairn \$job >all"
expect_quiet all
if "${as_user[@]}" unshare --map-root-user --mount mount -t tmpfs tmpfs /run 2>/dev/null; then
    leg "unshare --map-root-user --mount sh -c 'mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/journal &&
        exec unshare --map-user=\$0 --map-group=\$1 python3 $room/sockets.py /run/systemd/journal/stdout cairn \$job' \
        \$(id -u) \$(id -g) >rest"
    expect_quiet rest "$printed"
else
    left_out "no user namespace: the socket of systemd's journal"
fi
last_leg 'SLURM_JOB_ID=1 cairn $job | gzip >>out.gz' 88 # a batch job goes on
[ "$(gzip -dc "$work/out.gz")" = "line 1"$'\n'"line $printed" ] || fail "$what: out.gz has got earlier lines"
cp "$(sed -n 's/.*NOT EXACT: .* only the new lines .*the exact output is in //p' "$err")" "$work/named"
expect_numbered_lines named

new_run "--new-lines says that the reader has kept the earlier ones"
leg 'cairn --new-lines $job | gzip >>out.gz'
last_leg 'cairn --new-lines $job | gzip >>out.gz'
expect_quiet out.gz

new_run "the reader of another descriptor gets all bytes again, so it must not have kept them"
sed -i 's/echo "line $n"/& | tee \/dev\/fd\/3/' "$work/count"
leg 'cairn $job 3> >(cat >all)'
leg 'cairn $job 3> >(cat >all)'
expect_no_text "$err" warning "$what"
last_leg 'cairn $job 3> >(cat >>all)' 66
expect_text "$err" 'descriptor 3 would get its first 14 bytes again.* add --all-lines' "$what"
last_leg 'SLURM_JOB_ID=1 cairn $job 3> >(cat >>all)' 88
expect_text "$err" 'NOT EXACT: descriptor 3 has got its first 14 bytes again' "$what"

for host in "$HOSTNAME" lost; do
    new_run "Cairn was killed on the host $host, so its record of the pipe is whole only if that is this one"
    begin_line 'cairn $job | tee -a log'
    print_next
    await_text "$work/log" 'line 1'
    "${as_user[@]}" cairn snapshot >"$room/said" 2>&1 || show=$room/said give_up "$what: cairn snapshot"
    kill -KILL "$(sed -n 's/.*"process \([0-9]*\) on .*/\1/p' "$work/cairn-count/log/events.jsonl")"
    finish
    sed -i "s/\(\"process [0-9]* on \)[^\"]*/\1$host/" "$work/cairn-count/log/events.jsonl"
    give "$work/cairn-count/log/events.jsonl"
    last_leg 'cairn $job | tee -a log' "$([ "$host" = lost ] && echo 88)"
    expect_numbered_lines log
done

new_run "the lines of an earlier run are not taken for this one's"
echo 'line 1' >"$work/log" && give "$work/log"
leg 'cairn $job | cat'
expect_text "$work/cairn-count/log/mpirun.log" 'To resume: repeat the whole line' "$what"
touch "$room/state/end"
refused 'cairn $job | cat >>log'

new_run "a reader that leaves a resumed run does not end it"
leg 'cairn $job | cat'
begin_line 'cairn $job | false'
while still_lives "$pid"; do touch "$room/state/$((printed += 1))" && nap 0.1; done
finish
last_leg 'cairn $job | cat >all'
expect_quiet all
expect_dirs 1

new_run "after head, the snapshots stay for cairn resume"
begin_line 'cairn $job | head -n 2'
print_next
"${as_user[@]}" cairn snapshot >"$room/said" 2>&1 || show=$room/said give_up "$what: cairn snapshot"
while still_lives "$pid"; do touch "$room/state/$((printed += 1))" && nap 0.1; done
finish
typed "cairn --dir cairn-count $job"
expect_code 2 "$what, with --dir"
expect_text "$err" 'the reader of its output has left.*cairn resume' "$what, with --dir"
last_leg 'cairn $job | cat >all'
expect_numbered_lines all
expect_text "$err" 'the reader of its output has left and is kept; this is a new run' "$what"
typed 'cairn resume cairn-count >all'
expect_code 0 "$what"
expect_numbered_lines all

expect_none_left "the end"
report
