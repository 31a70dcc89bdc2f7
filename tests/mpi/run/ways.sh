#!/usr/bin/env bash
# timeout: 240
# Each way to start a job, with each kind of program, has a rank killed, is stopped, and is continued by the
# same line. Its file and its output are then those of the plain command.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/../../basic/common.sh"
# shellcheck source=tests/mpi/run/ways/programs.bash
. "$(dirname "$0")/ways/programs.bash"
gate=$room/gate series=$work/series.txt
exec 3>&- # ctest leaves its log there, and a named program without a launcher would be saved whole

compile_series "$room/installed" "$work" >"$said" 2>&1 || show=$said give_up "compiling"
export PATH=$room/installed/bin:$PATH
printf '#!/bin/sh\necho before && %s -n 2 "$@" && echo after\n' "${mpirun[*]}" >"$work/job.sh"
chmod +x "$work/job.sh"

# plain COMMAND...: the results that the following rows must have.
plain() {
    what="plain $*"
    : >"$gate"
    must "$@" "$gate"
    cp "$said" "$room/plain.out" && mv "$series" "$room/plain.txt"
}

await_steps() {
    await "progress ($what)" has_lines "$series" '^step' $(($(grep -c . "$series" 2>/dev/null) + 3))
}

# begin_row WORD...: a new run of `cairn WORD... GATE` that has a snapshot, and has written on since.
begin_row() {
    what="cairn $*"
    echo "- $what"
    rm -rf "$gate" "$series" "$work"/cairn-* "$room/out" "$room/err"
    start cairn "$@" "$gate"
    await_steps
    must cairn snapshot
    await_steps
}

newest_rank() {
    pgrep -n -f "^[^ ]*/(serial|unchanged|named|fortran)(-appending)? $gate\$"
}

row() {
    begin_row "$@"
    must_kill "$(newest_rank)"
    await_steps
    stop_run
    : >"$gate"
    start cairn "$@" "$gate"
    finish
    expect_code 0 "$what"
    expect_text "$err" 'resum' "$what"
    diff "$series" "$room/plain.txt" >"$said" || show=$said fail "$what: the file differs"
    diff "$out" "$room/plain.out" >"$said" || show=$said fail "$what: the output differs"
}

plain ./serial
row ./serial
row run -n 1 -- ./serial
plain ./job.sh nice ./named
row ./job.sh nice ./named
plain "${mpirun[@]}" -n 1 ./named
row ./named
plain "${mpirun[@]}" -n 2 nice ./named
row "${mpirun[@]}" -n 2 nice ./named

[ -e "$work/fortran" ] || left_out "named state in Fortran: Cairn was built without its compiler"
for program in "${parallel_series[@]}"; do
    plain "${mpirun[@]}" -n 2 "$program"
    row "${mpirun[@]}" -n 2 "$program"
    row run -n 2 -- "$program"
    plain ./job.sh "$program"
    row ./job.sh "$program"
done

# Without a supervisor, signals ask for the snapshot and the stop, and the user repeats the line after the kill.
for program in "${appending_series[@]}"; do
    what="$program under a plain mpirun" dir=$room/$program.cairn
    echo "- $what"
    line=("CAIRN_DIR=$dir" "${mpirun[@]}" -n 2 "$program" "$gate")
    rm -f "$gate" "$series"
    start "${line[@]}"
    await_steps
    kill -USR1 "$(newest_rank)"
    await "the snapshot ($what)" has_committed "$dir"
    await_steps
    must_kill "$(newest_rank)"
    finish
    start "${line[@]}"
    await_steps
    kill -USR2 "$(newest_rank)"
    finish
    expect_code 85 "$what: the stop"
    sed -i 's/^step 0$/kept 0/' "$series" # A run that began again would write over this.
    : >"$gate"
    must "${line[@]}"
    sed 's/^step 0$/kept 0/' "$room/plain.txt" | diff "$series" - >"$said" || show=$said fail "$what: the file differs"
done

# expect_kept: the run has ended before its file was emptied.
expect_kept() {
    finish
    expect_code 66 "$what"
    expect_text "$err" 'would have emptied series.txt' "$what"
    expect_text "$series" '^step 0$' "$what"
}

# These runs have no journal, so the program's "w" is refused, until the user allows it.
printf '#!/bin/sh\nexec "$@"\n' >"$work/wrapper" && chmod +x "$work/wrapper"
begin_row run -n 2 -- ./wrapper ./named
stop_run
start cairn run -n 2 -- ./wrapper ./named "$gate"
expect_kept
: >"$gate"
start cairn resume --force # which is about inputs
expect_kept
start cairn run -n 2 --no-undo-files -- ./wrapper ./named "$gate"
finish
expect_code 0 "$what: --no-undo-files"
expect_no_text "$series" '^step 0$' "$what: --no-undo-files"

begin_row run -n 1 --spares 1 -- ./named
must_kill "$(rank_pid "$work/cairn-named" 0)"
expect_kept
mv "$series" "$room/earlier.txt"
: >"$gate"
start cairn resume
finish
expect_code 0 "$what: the file was moved away"

# A wrapper's own redirection counts too, but not what it does after the program.
# shellcheck disable=SC2016 # for the wrapper
wrapper=(run -n 1 --named-state -- sh -c './named "$0" >printed; status=$?
    cp series.txt copy && cat copy >series.txt; exit $status')
begin_row "${wrapper[@]}"
stop_run
start cairn "${wrapper[@]}" "$gate"
finish
expect_code 66 "$what"
expect_text "$err" 'would have emptied printed' "$what"
expect_text "$work/printed" '^step 0$' "$what"
report
