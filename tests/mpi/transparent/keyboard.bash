# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# Starts the interactive $shell on a real terminal, whose screen is the file $screen.
command -v script >/dev/null || skip "util-linux's script is missing"

screen=$room/screen err=$room/screen show=$room/screen
mkfifo "$room/keyboard"
"${as_user[@]}" env --default-signal SHELL=/bin/sh TERM=dumb "PATH=${cairn%/*}:$PATH" "D=$dir" \
    script -qfc "$shell" /dev/null <"$room/keyboard" >"$screen" 2>&1 &
pid=$!
started+=("$pid")
exec {keyboard}>"$room/keyboard"

press() {
    printf %b "$1" >&"$keyboard"
}

enter() {
    printf '%s\n' "$1" >&"$keyboard"
}

# start WORD...: types the command, and has the shell print its status.
commands=0
start() {
    commands=$((commands + 1))
    enter "$*; echo \"status $commands: \$?.\""
}

expect_status() {
    await_text "$screen" "status $commands: [0-9]+\."
    expect_text "$screen" "status $commands: $1\." "$what"
}

supervisor() {
    sed -n 's/^process \([0-9]*\) on .*/\1/p' "$dir/lock"
}
