#!/usr/bin/env bash
# timeout: 200
# The report of a deadlock, and cairn status --stacks: calls, tags, near misses and source lines.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
sources=$top/tests/mpi/trace/hang
cd "$room" || exit

has_lines=yes
ldd "$cairn" | grep -q libdw || { has_lines= && left_out "source lines: Cairn is built without libdw"; }

# place NAME FUNCTION: a pattern for the line with the comment "line: NAME".
place() {
    if [ -n "$has_lines" ]; then
        echo "$(cd "$sources" && grep -n "line: $1\b" ./* | cut -d: -f1,2 | cut -c3-) in $2"
    else
        echo ".*"
    fi
}

mpicc -g -O2 -shared -fPIC "$sources/exchange.c" -o libexchange.so &&
    mpicc -g "$sources/main.c" -o hang -L. -lexchange -Wl,-rpath,"$room" || give_up "the program does not compile"
waitall="on MPI_COMM_WORLD, at $(place waitall await_all), from $(place inlined exchange)"

# Two ranks are a deadlock, so the report need not have all four.
strip hang -o stripped
for back in "${backs[@]}"; do
    echo "- $back: a halo exchange with wrong tags, in a library of a stripped program"
    run_on_back 4 --watch deadlock --trace -- "$room/stripped"
    expect_code 86 "$back: the halo"
    expect_text "$err" "^cairn: .* waits in MPI_Waitall for tag 8 from rank .* $waitall" "$back: the halo"
    expect_text "$err" ' in exchange, from stripped\+0x[0-9a-f]+$' "$back: the halo"
    expect_text "$err" 'near miss: .* waits for tag [78] from rank [^,]*, which has sent tag [78]$' "$back: the halo"
    tr -d ' \n' <"$dir/deadlock.json" >json
    expect_text json '"call":"MPI_Waitall".*"kind":"receive","peer":.,"local_peer":.,"tag":8,' "$back"
    expect_text json '"near_miss":\{"differs_in":"tag","from":.,"to":.,"tag":[78],.*"function":"exchange"' "$back"
    expect_text "$dir/deadlock.html" 'id="deadlock-data">.*"cycle":\[\{"rank":.,"call":"MPI_Waitall"' "$back: the page"
done
run "$cairn" status --stacks "$dir"
expect_code 1 "a job that has ended"
expect_text "$err" 'no job is running' "a job that has ended"

echo "- Fortran's bindings and Cairn's own functions are no frames of the program"
if mpifort -g "$sources/cross.f90" -o cross 2>/dev/null; then
    for back in "${backs[@]}"; do
        run_on_back 2 --watch deadlock -- "$room/cross"
        expect_text "$err" "rank 1 waits in MPI_Recv for tag 3 from rank 0 .*, at $(place fortran receive_first)" \
            "$back: Fortran"
    done
else
    left_out "Fortran: mpifort cannot compile"
fi
run "$cairn" run --quiet --dir dinner -n 3 --watch deadlock -- "$jobs/philosophers" --order left
expect_text "$err" "rank 0 waits .*for the lock .fork 1. that rank 1 holds, at philosophers[^,]* in (take|eat|dine|main)" "locks"

# shows PATTERN...: one picture has them all.
shows() {
    local pattern
    "$cairn" status --stacks "${asking[@]}" "$dir" >picture 2>&1 || return 1
    for pattern; do
        grep -Eq -- "$pattern" picture || return 1
    done
}

# expect_picture WHAT PATTERN...: asks until the ranks have got that far.
expect_picture() {
    local deadline=$((SECONDS + patience))
    until shows "${@:2}"; do
        [ "$SECONDS" -lt "$deadline" ] && still_lives "$pid" || show=picture give_up "$1"
        nap 0.2
    done
}

hold() {
    asking=()
    rm -rf "$dir" flag fifo
    mkfifo fifo
    begin "$cairn" run --quiet --dir "$dir" -n 4 --interval off --restarts 0 "$@" -- "${prefix[@]}" ./hang flag fifo
}

expect_deadlock_after_release() {
    local halo='each rank r of 0-3 waits in MPI_Waitall for tag 8 from rank r-1 and tag 7 from rank r\+1'
    touch flag
    timeout "$patience" sh -c ': >fifo'
    expect_picture "$1: the deadlock" '^deadlock: ' "^  $halo $waitall, from $(place exchange main)$" \
        'near miss: each rank r of 0-3 waits for tag 8 from rank r-1, which has sent tag 7$'
    still_lives "$pid" || fail "$1: the job has ended"
    must_kill "$(rank_pid "$dir" 0)"
    finish
}

waits=("^  rank 1 waits in MPI_Recv for tag 4711 from rank 0 on MPI_COMM_WORLD, at $(place recv hold)"
    "^  rank 3 waits in MPI_Barrier for rank [0-2] to join .*, at $(place barrier hold)")

echo "- the stacks of a job without --watch"
hosts=()
if [ "$(id -u)" -eq 0 ] && unshare --uts --mount true 2>/dev/null; then
    use_named_hosts
    printf 'one slots=2\ntwo slots=2\n' >hostfile
    hosts=(--hostfile hostfile)
fi
computes='^  rank 0 computes'
printf '5.17\n%s\n' "$(uname -r)" | sort -CV && computes+=", at $(place compute compute)$"
prefix=("${on_libcairnmpi[@]}")
hold --named-state "${hosts[@]}"
expect_picture "slow ranks" '^no deadlock; waiting ranks: 2 of 4$' "${waits[@]}" "$computes" \
    '^  rank 2 is blocked outside MPI, in poll$'
stopped=$(rank_pid "$dir" 3)
kill -STOP "$stopped"
asking=(--timeout 1 --json)
expect_picture "a stopped rank" '"deadlock": ?null' '"activity": ?"silent"' '"(rank 3|each of ranks .*3) does not answer"'
kill -CONT "$stopped"
asking=()
expect_deadlock_after_release "without --watch"

if [ -x "$build/libexec/cairn/cairn-companion" ]; then
    echo "- the same with --transparent"
    prefix=()
    hold --transparent "${hosts[@]}"
    expect_picture "slow ranks, transparent" '^no deadlock; waiting ranks: 2 of 4$' "${waits[@]}" \
        '^  rank 0 computes$' '^  rank 2 is blocked outside MPI$'
    expect_deadlock_after_release "transparent"
    HANG_THREADS=1 hold --transparent
    expect_picture "MPI_THREAD_MULTIPLE" '^  rank 1 waits in MPI_Recv for tag 4711 from rank 0'
    must_kill "$(rank_pid "$dir" 0)"
    finish
fi
report
