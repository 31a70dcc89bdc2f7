#!/usr/bin/env bash
# timeout: 120
# A command without a launcher has a terminal as its standard input. It takes only the lines that it
# waits for, and gets them again after a rollback.
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
# shellcheck disable=SC2016 # other shells expand these words
in_memory=yes
. "$(dirname "$0")/../transparent/common.sh"
shell='bash --norc --noediting +o history -i'
# shellcheck source-path=SCRIPTDIR source=../transparent/keyboard.bash
. "$(dirname "$0")/../transparent/keyboard.bash"

what="what is typed ahead reaches the shell"
echo "- $what"
start 'cairn --dir $D sh -c "[ -t 0 ] && read x && until [ -e typed ]; do sleep 0.05; done && echo got \$x."'
enter first
start '(exit 7)'
await_text "$screen" 'exit 7' # the terminal has the text once it has echoed it
: >"$work/typed"
expect_status 7
expect_text "$screen" 'got first\.' "$what"

cat >"$work/ask" <<'END'
read -r a && echo "plain $a."
read -r -t 1000 b && echo "select $b."
until read -r -t 0; do sleep 0.05; done
read -r c && echo "polled $c."
d=$(wc -l) && echo "lines $d."
read -r -n 1 -p 'key? ' e && echo "key $e."
read -r f && echo "all $a $b $c $d $e $f."
read -r -s -p 'password? ' g && echo "letters ${#g}."
read -r || echo "ended."
END

what="ways to wait for input, Ctrl-D, and a rollback"
echo "- $what"
start 'cairn --interval off --dir $D-ask bash ask'
dir=$dir-ask
enter one
await_text "$screen" 'plain one\.'
"${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null || fail "$what: no snapshot"
press 'two\nthree\nx\ny\n\004'
await_text "$screen" 'key\? '
press k
await_text "$screen" 'key k\.'
kill_program 0
enter last
await_text "$screen" 'all one two three 2 k last\.'

what="a password is neither shown nor stored"
echo "- $what"
await_text "$screen" 'password\? '
enter swordfish
await_text "$screen" 'letters 9\.'
! grep -r swordfish "$dir" "$screen" || fail "$what"

what="a resume without a terminal does not end the input unasked"
echo "- $what"
press '\003'
expect_status 85
start 'setsid -w cairn resume $D-ask </dev/null'
expect_status 66
expect_text "$screen" 'waits for standard input' "$what"
start 'setsid -w cairn resume $D-ask --other-input </dev/null'
expect_status 0
expect_text "$screen" 'ended\.' "$what"

what="a job that does not read on needs no terminal, even if its launcher reads ahead"
echo "- $what"
start 'cairn --dir $D-idle sh -c "read x; echo idle \$x.; until [ -e go ]; do sleep 0.05; done; mpirun -n 1 sleep 1"'
enter now
await_text "$screen" 'idle now\.'
press '\003'
expect_status 85
start ': >go; setsid -w cairn resume $D-idle </dev/null'
expect_status 0

enter exit
finish
expect_none_left "the end"
report
