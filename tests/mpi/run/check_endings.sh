#!/usr/bin/env bash
# timeout: 240
# `cairn check` ends, and leaves no file and no process, if the launcher or DIR hangs and if it is
# interrupted or killed.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/run/check.bash
. "$(dirname "$0")/check.bash"
dir=$room/dir gate=$room/gate
mkdir "$dir" "$room/path"
check=("$cairn" check --mode named --memory 1M "$dir")
faulty=(env "LD_PRELOAD=$tools/preload_faulty_dir.so" "FAULTY_DIR=$dir" "FAULT_GATE=$gate")

afresh() {
    what=$1
    echo "- $what"
    rm -f "$gate.reached"
    : >"$gate"
}

has_no_process() {
    ! pgrep -f "$room/(path|tmp|dir)"
}

expect_nothing_left() {
    until_true 20 has_no_process || fail "$what: left: $(pgrep -af "$room/")"
    expect_no_scratch "$dir" "$TMPDIR"
}

# with_mpirun COMMANDS OPTION...: a launcher that does only that.
with_mpirun() {
    printf '#!/bin/sh\n%s\n%s\n' "[ \"\$1\" != --version ] || exec $(command -v mpirun) --version" "$1" \
        >"$room/path/mpirun"
    chmod +x "$room/path/mpirun"
    run env "PATH=$room/path:$PATH" "${check[@]}" "${@:2}"
    read_report "$out"
    expect_code 1 "$what"
    expect_nothing_left
}

afresh "the launcher fails"
with_mpirun 'echo "no licence for mpirun" >&2; exit 1'
expect_line impossible launcher 'cannot start the probes.*no licence for mpirun'
expect_text "$lines" '^not tried mpi, memory' "$what"

afresh "the launcher hangs, and ignores signals"
with_mpirun "trap '' INT TERM HUP; while :; do sleep 1; done" --timeout 10
expect_line impossible launcher 'hangs'

afresh "the launcher is that of another MPI"
probe="env -i CAIRN_RANKS=2 TMPDIR=$TMPDIR PATH=$PATH"
# shellcheck disable=SC2016 # for that script
with_mpirun 'while [ "${1##*/}" != cairn-probe ]; do shift; done
    for rank in 0 1; do '"$probe"' "$@" | sed "s/\"rank\":0/\"rank\":$rank/"; done' -n 2
expect_line impossible mpi '2 ranks were launched, but .* only 1'

afresh "DIR hangs from the start"
run "${faulty[@]}" FAULT=mkdir "${check[@]}" --timeout 10
read_report "$out"
expect_line impossible directory 'has not answered'
expect_code 1 "$what"
expect_text "$err" 'could not be removed yet' "$what"
rm "$gate"
expect_nothing_left

afresh "DIR hangs in a probe"
run "${faulty[@]}" FAULT=sync "${check[@]}" --timeout 12
read_report "$out"
expect_text "$lines" '^impossible .* hang' "$what"
expect_code 1 "$what"
expect_nothing_left

for signal in INT KILL; do
    afresh "SIG$signal in a probe"
    begin "${faulty[@]}" FAULT=sync "${check[@]}" --timeout "$patience"
    until_true 30 test -e "$gate.reached" || give_up "$what: no probe"
    kill "-$signal" "$pid"
    finish
    expect_code $((128 + $(kill -l "$signal"))) "$what"
    [ $signal = KILL ] || has_no_scratch "$dir" || fail "$what: it ends before it has cleaned up"
    expect_nothing_left
done
[ -z "$(ls -A "$dir")" ] || fail "DIR has $(ls -A "$dir")"
report
