# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# For the tests of runs that are moved, with DIR in the working directory. They include a common.sh
# first.
cases=$room/cases
mkdir "$cases" && give "$cases"

# user COMMAND: a line of the ordinary user's shell, in $cases.
user() {
    "${ordinary[@]}" env -C "$cases" bash -ec "$1" || give_up "the user's command has failed: $1"
}

# at NAME: the run is in this directory of $cases from now on.
at() {
    work=$cases/$1 dir=$cases/$1/D
    as_user=("${ordinary[@]}" env -C "$work" "HOME=$room/home" "TEST_OWNER=$room")
}

# begin_resume [ARGUMENT...]: as begin_transparent, with `cairn resume D`.
begin_resume() {
    : >"$out" && : >"$err"
    [ -z "${readme_form-}" ] || notes=$dir/log/mpirun.log
    forget_notes
    "${as_user[@]}" "$cairn" resume D "$@" >"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# expect_verified: `cairn verify` approves the stopped run, from outside.
expect_verified() {
    "${ordinary[@]}" env -C / "$cairn" verify "$dir" >"$room/verdict" 2>&1 || show=$room/verdict fail "$what: cairn verify"
}

stop_and_keep_output() {
    stop_by TERM
    cp "$out" "$room/shown"
}

# All that a write to a directory would change.
describe() {
    find "$1" -printf '%p %i %s %T@\n' | sort
}

# expect_untouched DIRECTORY: since `describe DIRECTORY >$room/before`.
expect_untouched() {
    describe "$1" | diff "$room/before" - >"$room/differences" || show=$room/differences fail "$what: $1 was changed"
}

need_user_namespaces
