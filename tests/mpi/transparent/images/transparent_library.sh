#!/bin/bash
# A C library that is not as the agent needs it ends the run before the program's main function,
# with a message that names the program, the library and the cause.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

cp "$tools/preload_strange_libc.so" "$room/"
echo '#include <stdio.h>
int main(void) { return puts("has run") < 0; }' |
    cc -o "$room/victim" -x c - -x none -Wl,--no-as-needed "$room/preload_strange_libc.so" || give_up "cc has failed"

# The script would ignore a failure of the program.
run_with() {
    fresh
    run_transparent -n 1 -- sh -c "STRANGE=$1 $room/victim; exit 0"
}

# expect_refusal STRANGE CAUSE
expect_refusal() {
    run_with "$1"
    expect_code 2 "$1"
    expect_text "$err" "victim cannot be saved with its C library, $(getconf GNU_LIBC_VERSION): .*$2" "$1"
    expect_no_text "$out" 'has run' "$1"
    expect_no_text "$err" '; restart ' "$1"
}

run_with nothing
expect_code 0 "an ordinary library"
expect_text "$out" 'has run' "an ordinary library"

expect_refusal id 'the id of a thread'
expect_refusal exits 'one of its threads has exited'
expect_refusal signals 'the signals 32 and 33'
expect_refusal clock 'the clock of a condition variable'
if STRANGE=rseq "$room/victim" >/dev/null; then
    expect_refusal rseq 'restartable sequences'
else
    left_out "rseq: this C library does not use it"
fi
expect_none_left "the refusals"
report
