#!/usr/bin/env bash
# --undo-files in a run that is stopped, and then copied or moved with its working directory.
plain_environment=yes
# shellcheck source=tests/mpi/files/common.sh
. "$(dirname "$0")/common.sh"
need_user_namespaces
writer=$tools/layer_writer
resume=(env CAIRN_IGNORE_VARIABLES=EVENTS "$cairn" resume) # that has only made the first launch stop
reference plain 2 "$writer" 40

expect_result() {
    cp "$out" "$PWD.out" # a regular file gets all output
    rm -r D
    expect_same plain "$1"
    expect_no_text "$err" warning "$1"
}

enter case
EVENTS=stop@20, undoing --dir D --local "$room/local" --interval local=0.03,shared=0.06 -- "$writer" 40
expect_code 85 "a stop"
find "$room/case" "$room/local" -printf '%p %i %s %T@\n' | sort >"$room/before"

echo "- a copy, with a kill"
mkdir "$room/copy" && tar --format=gnu -c . | tar -x -C "$room/copy" && cd "$room/copy" || exit
run "${resume[@]}" D --kill 1@80%
expect_restarts 1 "a copy"
expect_result "a copy"
find "$room/case" "$room/local" -printf '%p %i %s %T@\n' | sort | grep -v "^$room/local\( \|/copy-\)" |
    diff <(grep -v "^$room/local " "$room/before") - || fail "the copy has changed the original"

echo "- a move that leaves a link"
mv "$room/case" "$room/moved" && ln -s moved "$room/case" && cd "$room/moved" || exit
run "${resume[@]}" D
expect_result "a link"
report
