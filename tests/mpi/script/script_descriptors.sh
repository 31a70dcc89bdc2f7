#!/usr/bin/env bash
# timeout: 240
# A command without a launcher has the standard input and the further descriptors that the shell has
# given it: undisturbed, after a kill, and after a stop.
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
# shellcheck disable=SC2016 # other shells expand these words
in_memory=yes
plain_environment=yes
. "$(dirname "$0")/../transparent/common.sh"
command -v perl >/dev/null || skip "perl is missing"

# In a line, $C is the prefix of a command. A job calls `. ./gate NAME` to wait for the test.
prepare() {
    what=$1
    echo "- $what"
    fresh
    seq 5 >"$work/short"
    seq 400000 >"$work/long"
    echo 'echo at >at-$1; until [ -e ../open-$1 ]; do sleep 0.05; done' >"$work/gate"
    echo "${2-}" >"$work/job"
    rm -f "$room"/open-*
    give "$work"
}

begin_line() {
    begin "${as_user[@]}" "C=${prefix-$cairn --interval off --dir $dir}" "R=$cairn resume $dir" bash -c "$1"
}

run_line() {
    begin_line "$1"
    finish
}

expect_output() {
    expect_code 0 "$what"
    [ "$(xargs <"$out")" = "$1" ] || fail "$what: the output is '$(head -c 300 "$out" | xargs)', and not '$1'"
}

# Sets $plain to what the line prints without Cairn.
run_plainly() {
    touch "$room"/open-{a,b}
    prefix='' run_line "$1"
    plain=$(xargs <"$out")
    [ -n "$plain" ] || fail "$what: the plain command prints nothing"
    rm -f "$room"/open-* "$work"/at-* "$work/result"
}

as_plain() {
    prepare "$1"
    run_plainly "$2"
    run_line "$2"
    expect_output "$plain"
}

# kill_line LINE [snapshot]: the job is killed at gate b, and may have been saved at gate a.
kill_line() {
    begin_line "$1"
    await_arrival a
    [ $# -eq 1 ] || "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
    touch "$room/open-a"
    await_arrival b
    kill_program 0
    touch "$room/open-b"
    finish
}

stop_line() {
    begin_line "$1"
    await_arrival a
    "${as_user[@]}" "$cairn" stop --strict "$dir" >/dev/null || fail "$what: no stop"
    touch "$room"/open-{a,b}
    finish
}

as_plain "a file is measured, rewound and reopened, and its position moves" \
    '{ read -r _; $C perl -e "print -s STDIN, <STDIN>; seek STDIN, 0, 0; print scalar <STDIN>, qx(cat /dev/stdin)"
       $C head -1; cat; } <short'
as_plain "what is not read stays in a pipe" 'seq 5 | { $C sh -c "read x; exit 3"; cat; }
    cat long | { $C head -c 1500000 | cksum; cksum; }'
as_plain "devices, and a closed input" \
    '$C readlink /dev/fd/0 /dev/fd/7 </dev/zero 7<.; $C sh -c "[ -e /dev/fd/0 ] || echo closed" <&-'
as_plain "more output than may wait in DIR" '$C sh -c "head -c 30M /dev/zero >&3" 3>&1 >/dev/null | cksum'
as_plain "the reader of a pipe ends" '$C sh -c "yes >&3; echo \$?" 3> >(head -1 >/dev/null)'

kinds='part() { read -r a; read -r b <&3; read -r c <$p; echo $a $b $c >&4; echo $a $b $c >&5; echo $a >&6; }
p=$1; part; . ./gate a; part; . ./gate b; part; cksum <$p; cat long >&5; flock -n 9 && echo locked'
line='exec 9>lock; flock 9; exec 5> >(cksum >sum); reader=$!
{ read -r _; $C bash job <(cat long) 4>>result 6>&1 || exit; cat; cat <&3; } <short 3<short
exec 5>&-; wait $reader; cat result sum'
for saved in snapshot ''; do
    prepare "all kinds, and a kill ${saved:+after a snapshot}" "$kinds"
    run_plainly "$line"
    kill_line "$line" $saved
    expect_output "$plain"
done

prepare "all kinds, and a stop" "$kinds"
stop_line "$line"
run_line '$R'
expect_code 66 "$what"
expect_text "$err" 'descriptor 5 .* repeat the command' "$what"
run_line "${line/cat long/tac long}"
expect_code 2 "$what"
expect_text "$err" 'other bytes from descriptor 63' "$what"
run_line "${line/3<short/3<long}"
expect_code 66 "$what"
expect_text "$err" 'descriptor 3 .* another file' "$what"
run_line "$line"
expect_output "$plain"

prepare "cairn resume finds the files, and the copy of a changed input" \
    'read -r a; echo $a >&4; . ./gate a; perl -e "sysseek STDIN, 0, 0"; wc -l >&4; cat $1 - <&3 >&4'
stop_line '{ read -r _; $C bash job <(echo piped); } <long 3<<<here 4>result'
echo other >"$work/long"
run_line '$R >/dev/null 4>leaked && cat result leaked'
expect_output "2 400000 piped here"

prepare "a stopped command is repeated on the same input" 'read -r a; . ./gate a; read -r b; echo $a $b'
stop_line '{ $C bash job; . ./gate b; $C bash job; cat; } <short'
expect_output "1 2 3 4 5"

prepare "the same line empties the file of a descriptor" 'echo one >&3; . ./gate a; echo two >&3'
stop_line '$C bash job 3>result'
run_line '$C bash job 3>result && cat result'
expect_output "one two"

prepare "the same after the program has closed it" 'echo one >&3; exec 3>&-; . ./gate a'
stop_line '$C bash job 3>result'
run_line '$C bash job 3>result && cat result'
expect_output "one"

prepare "the same line after a rename and a kill of Cairn" \
    'echo one >&3; . ./gate a; echo two >&3; mv result final; . ./gate b; echo three >&3'
begin_line 'exec $C bash job 3>result'
await_arrival a
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
touch "$room/open-a"
await_arrival b && kill_job
touch "$room/open-b"
run_line '$C bash job 3>result && cat final'
expect_output "one two three"

leaks='mkfifo queue; exec 3>log 4<long 5< <(echo unread; cat queue) 6> >(cat) 7<>queue 8>removed 9>lock
rm removed; flock 9'
prepare "leaked descriptors do not prevent a resume" '. ./gate a; echo resumed'
stop_line "$leaks"'; $C bash job; . ./gate b; echo later >&3; mv log kept; rm long queue
$R 3>&- 4<&- 5<&- 6>&- 7>&- 8>&- 9>&- && cat kept && head -1 <&5'
expect_output "resumed later unread"

prepare "a queue cannot roll back" '. ./gate a; read -r a <&3; . ./gate b; echo $a'
kill_line 'mkfifo queue; exec 3<>queue; seq 2 >&3; $C bash job' snapshot
expect_code 2 "$what"
expect_text "$err" 'descriptor 3 .* cannot be rolled back' "$what"

prepare "a pipe gets other bytes after a rollback" \
    '. ./gate a; date +%N >&3; until [ -s ../home/got ]; do sleep 0.05; done
. ./gate b'
kill_line '$C bash job 3> >(cat >~/got)'
expect_code 2 "$what"
expect_text "$err" 'descriptor 3 .* other bytes' "$what"

prepare "the jobserver of make" '. ./gate a; read -r -n 1 token <&3; printf $token >&4; . ./gate b; echo $token'
kill_line 'mkfifo queue; exec 3<>queue 4>queue; printf + >&4; MAKEFLAGS=--jobserver-auth=3,4 $C bash job' snapshot
expect_output +

prepare "the command returns before its background job" 'read -r a; echo $a >&3; sh gate a 3>&- >/dev/null 2>&1 &'
run_line 'seq 3 | { $C bash job 3>&1 >/dev/null | cat; cat; }'
expect_output "1 2 3"
touch "$room/open-a"
expect_none_left "a background job"

# The job goes on only when the caller has noticed each close.
chmod a+w "$room"
closes='flock 9; read -r a; read -r b <&3; printf $a$b; echo $a >&4; . ./gate a
exec <&- >&- 3<&- 4>&- 9>&-
until [ -e ../open-in ] && [ -e ../open-out ] && [ -e ../open-3 ] && [ -e ../open-4 ]; do sleep 0.05; done
flock lock true; . ./gate b'
line='mkfifo 3 4; { yes 3 >3; touch ../open-3; } & { cat 4 >four; touch ../open-4; } &
{ yes; touch ../open-in; } | $C bash job 3<3 4>4 9>lock | { cat; touch ../open-out; }
[ "${PIPESTATUS[1]}" = 0 ] && cat four'
for saved in snapshot ''; do
    prepare "closed pipes and locks are let go, and a kill follows ${saved:+a snapshot}" "$closes"
    kill_line "$line" $saved
    expect_output y3y
done

# Each job does more after the rollback than it had done before it closed the descriptor.
reader='mkfifo 3; { cat 3; touch ../open-end; } &'
noticed='until [ -e ../open-end ]; do sleep 0.05; done; . ./gate b'
prepare "more output follows a closed standard output" \
    ". ./gate a; echo one; [ ! -e ../open-b ] || echo two; exec >&-; $noticed"
kill_line '$C bash job | { cat; touch ../open-end; }; exit "${PIPESTATUS[0]}"' snapshot
expect_code 74 "$what"
expect_text "$err" 'standard output: the program had closed it' "$what"

prepare "more output follows a closed pipe" \
    ". ./gate a; echo one >&3; [ ! -e ../open-b ] || echo two >&3; exec 3>&-; $noticed"
kill_line "$reader"' $C bash job 3>3' snapshot
expect_code 2 "$what"
expect_text "$err" 'descriptor 3 .* other bytes' "$what"

prepare "more is read from a closed input" ". ./gate a; read -r a; [ ! -e ../open-b ] || wc -l; exec <&-; $noticed"
kill_line '{ yes; touch ../open-end; } | $C bash job' snapshot
expect_code 2 "$what"
expect_text "$err" 'descriptor 0 .* reads further' "$what"

prepare "a rollback needs the caller's lock, which is gone" '. ./gate a; exec 9>&-; flock lock true; . ./gate b'
kill_line 'exec 9>lock; flock 9; exec $C bash job' snapshot
expect_code 66 "$what"
expect_text "$err" 'descriptor 9 .* lost its lock' "$what"

prepare "the caller still has that lock" ". ./gate a; flock 9; echo locked; exec 9>&- >&-; $noticed"
kill_line 'exec 9>lock; flock 9; $C bash job | { cat; touch ../open-end; }; exit "${PIPESTATUS[0]}"' snapshot
expect_output locked

# The end of descriptor 3 shows that Cairn has looked for standard output too.
prepare "a pipe is in flight, where no process has it" 'import os, socket, time
ours, theirs = socket.socketpair()
socket.send_fds(ours, [b"x"], [1])
os.close(1), os.close(3)
while not os.path.exists("../open-end"): time.sleep(0.05)
os.write(socket.recv_fds(theirs, 1, 1)[1][0], b"late")'
run_line "$reader"' $C /usr/bin/python3 job 3>3 | cat'
expect_output late

prepare "a slow reader gets all that a background job has written" \
    '{ . ./gate a; cat long >&3; exec 3>&- 4>&-; . ./gate b; } >/dev/null 2>&1 &'
run_line 'mkfifo 3 4; { . ./gate c; wc -l >count; touch ../open-b; } <3 & { cat 4; touch ../open-c; } &
$C bash job 3>3 4>4; touch ../open-a; . ./gate b; cat count'
expect_output 400000
expect_none_left "the end"
report
