# shellcheck shell=bash
# For the tests of the files of named state: runs in directories of their own, compared with an undisturbed one.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
[ -x "$build/libexec/cairn/cairn-tracer" ] || skip "this build has no file journal"
test_setting CAIRN_KILL_WAITS=1
markers=/dev/shm/$(basename "$room")
clean_up_more() {
    rm -rf "$markers"-*
}

# enter NAME: a new working directory, with an input and the files of an earlier run.
enter() {
    mkdir "$room/$1" && cd "$room/$1" || exit
    export MARKERS=$markers-$1-
    echo "this input" >input
    echo "an earlier run" | tee appended.0 backup.0 >series.0
    : >"$room/$1.out"
}

# undoing OPTION... -- PROGRAM ARGS: a run in the present directory. It prints its earlier output too.
undoing() {
    run "$cairn" run --quiet -n 2 --dir "$PWD.dir" --interval 0.03 "$@"
    cp "$out" "$PWD.out"
}

# reference NAME RANKS PROGRAM ARGS: an undisturbed run without the journal.
reference() {
    enter "$1"
    run "$cairn" run --no-undo-files --quiet -n "$2" --dir "$PWD.dir" --interval off -- "${@:3}"
    expect_code 0 "the reference $1"
    cp "$out" "$PWD.out"
}

# expect_same REFERENCE WHAT: the present directory and its output equal the reference's.
expect_same() {
    expect_code 0 "$2"
    diff -r "$room/$1" . >"$room/diff" || fail "$2: the files differ: $(head -n 12 "$room/diff")"
    diff "$room/$1.out" "$PWD.out" >"$room/diff" || fail "$2: the output differs: $(head -n 12 "$room/diff")"
}

# expect_restarts COUNT WHAT
expect_restarts() {
    [ "$(grep -c "was killed (signal 9)" "$err")" = "$1" ] || fail "$2: not $1 kills"
    expect_text "$err" "restarted from snapshot" "$2"
}
