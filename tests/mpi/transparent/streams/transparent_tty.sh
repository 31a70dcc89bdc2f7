#!/usr/bin/env bash
# timeout: 120
# The program has the user's terminal: its size, and /dev/tty. A progress bar reaches a log.
# shellcheck source-path=SCRIPTDIR source=../common.sh
# shellcheck disable=SC2016 # other shells expand these words
in_memory=yes
. "$(dirname "$0")/../common.sh"
# Unlike bash, dash does not repair the modes that a job has left behind.
command -v dash >/dev/null || skip "dash is missing"
shell='dash -i'
# shellcheck source-path=SCRIPTDIR source=../keyboard.bash
. "$(dirname "$0")/../keyboard.bash"

what="the name of the terminal"
start 'tty >terminal'
expect_status 0
terminal=$(<"$work/terminal")
modes=$(stty -F "$terminal" -g)

has_users_modes() {
    [ "$(stty -F "$terminal" -g)" = "$modes" ]
}

is_silent() {
    stty -F "$terminal" | grep -qw -- -echo
}

cat >"$work/size" <<'END'
trap 'echo "resized to $(stty size <&2)." >&2' WINCH
echo "began with $(stty size <&2) and $(stty size </dev/tty)." >&2
until [ -e enough ]; do sleep 0.1; done
END
cat >"$work/ask" <<'END'
[ "${OMPI_COMM_WORLD_RANK:-${PMI_RANK:-0}}" = "${2:-0}" ] || exit 0
exec 3<>/dev/tty
stty -echo <&3
printf '%s password: ' "$1" >&3
read -r word <&3
stty echo <&3
echo "$1 got ${#word} letters on $(stty size <&3)"
END
cat >"$work/mixed" <<'END'
. ./ask
read -r line && echo "input: ${#line}"
read -r -t 1000 -p 'name? ' line </dev/tty && echo "name: ${#line}"
read -r -n 1 -p 'key? ' line </dev/tty && echo "key: $line"
read -r -s -n 1 line <&2 && echo "pager: $line"
cat </dev/tty | wc -c
END

what="the size, a resize, and a resume on another size"
echo "- $what"
stty -F "$terminal" rows 30 cols 100
start 'cairn --dir $D bash size >/dev/null'
await_text "$screen" 'began with 30 100 and 30 100\.'
stty -F "$terminal" cols 90
await_text "$screen" 'resized to 30 90\.'
press '\003'
expect_status 85
stty -F "$terminal" cols 70
start 'cairn --dir $D bash size >/dev/null'
await_text "$screen" 'resized to 30 70\.'
touch "$work/enough"
expect_status 0

what="Ctrl-Z, Ctrl-C and SIGKILL at a prompt for a password give the echo back"
echo "- $what"
start 'cairn --dir $D bash mixed serial'
await_text "$screen" 'serial password: '
is_silent || fail "$what: the echo is on"
press '\032'
expect_status 148
has_users_modes || fail "$what: not after Ctrl-Z"
start fg
await "no echo after fg" is_silent
press '\003'
expect_status 85
has_users_modes || fail "$what: not after Ctrl-C"
start 'cairn resume $D'
await "no echo after a resume" is_silent
must_kill "$(supervisor)"
expect_status 137
await "the echo after SIGKILL" has_users_modes

what="each answer goes where it is expected, and only standard input is stored"
echo "- $what"
start 'cairn resume $D'
await "no echo after a resume" is_silent
enter swordfish
await_text "$screen" 'serial got 9 letters'
enter ordinary
await_text "$screen" 'name\? '
enter Ada
await_text "$screen" 'key\? '
press y
await_text "$screen" 'key: y'
await "no echo in a pager" is_silent
press q
await_text "$screen" 'pager: q'
await "a reader" program_of 0 cat
grep -rq ordinary "$dir" || fail "$what: standard input is not in DIR"
! grep -r swordfish "$dir" "$screen" || fail "$what: the password is shown or stored"
press 'abcd\n\004'
expect_status 0
for line in 'input: 8' 'name: 3' '^5'; do
    expect_text "$screen" "$line" "$what"
done
[ "$(grep -c -e Ada -e 'serial password' "$screen")" -eq 2 ] || fail "$what: an echo or a prompt came twice"

what="a rank asks, with all streams redirected; so does a rank of a script"
echo "- $what"
start 'cairn --dir $D-ranks mpirun -n 2 sh ask rank 1 </dev/null >answer 2>&1'
await_text "$screen" 'rank password: '
enter swordfish
expect_status 0
expect_text "$work/answer" '^rank got 9 letters on 30 70' "$what"
start 'cairn --dir $D-step sh -c "mpirun -n 1 sh ask step; true"'
await_text "$screen" 'step password: '
enter swordfish
expect_status 0
expect_text "$screen" 'step got 9 letters' "$what"
expect_no_text "$screen" swordfish "$what"

what="a resume without a terminal finds the end of the input on /dev/tty"
echo "- $what"
start 'cairn --dir $D-batch sh ask batch </dev/null'
await_text "$screen" 'batch password: '
press '\003'
expect_status 85
start 'setsid -w cairn resume $D-batch </dev/null'
expect_status 0
expect_text "$screen" 'batch got 0 letters' "$what"

cat >"$work/survey" <<'END'
read -r -p 'zero? ' zero </dev/tty
read -r -p 'one? ' one </dev/tty
read -r -s -p 'two? ' two </dev/tty
read -r -n 1 -p 'three? ' three </dev/tty
read -r -p 'four? ' four </dev/tty
echo "answers: $zero $one ${#two} $three $four."
END
what="answers come again after a rollback, except for a password, and need a terminal"
echo "- $what"
start 'cairn --dir $D --interval off bash survey'
await_text "$screen" 'zero\? '
enter first
await_text "$screen" 'one\? '
pid=$(supervisor) take_snapshot
enter second
await_text "$screen" 'two\? '
await "no echo" is_silent
enter swordfish
await_text "$screen" 'three\? '
press x
await_text "$screen" 'four\? '
kill_program 0
await_text "$screen" 'asks again for what you typed without an echo'
must_kill "$(supervisor)"
expect_status 137
await "the echo after SIGKILL" has_users_modes
start 'setsid -w cairn resume $D </dev/null'
expect_status 66
start 'cairn resume $D'
await_text "$screen" 'asks again for what you typed without an echo' 2
enter swordfish
await "the echo" has_users_modes
enter last
expect_status 0
expect_text "$screen" 'answers: first second 9 x last\.' "$what"

cat >"$work/bar" <<'END'
printf '\rout 1' && printf '\rerr 1' >&2
until [ -e "$1" ]; do sleep 0.1; done
printf '\rout 2\n'
END
for launcher in '' 'mpirun -n 1'; do
    what="a bar reaches the logs of 'cairn $launcher' while it runs"
    echo "- $what"
    name=bar${#launcher}
    start "cairn --dir \$D-$name $launcher sh bar $name >$name.out 2>>$name.err"
    await_text "$work/$name.out" 'out 1'
    await_text "$work/$name.err" 'err 1'
    touch "$work/$name"
    expect_status 0
    [ "$(<"$work/$name.out")" = $'\rout 1\rout 2' ] || fail "$what: the log is not exact"
done

has_users_modes || fail "the modes have changed"
enter exit
finish
expect_none_left "the end"
report
