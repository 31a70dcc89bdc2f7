# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # inner shells; the variables are ../mpich.sh's
# Cairn on MPICH, under Hydra on one host.

# new_run WHAT
new_run() {
    afresh "- $1"
}

# launch OPTION... -- PROGRAM ARG...: as the ordinary user, in the background.
launch() {
    begin "${as_user[@]}" "$cairn" run --named-state --grace "$patience" --dir "$dir" "$@"
}

# launch_heat OPTION...: it lasts until let_go.
launch_heat() {
    begin_lasting 1001 "${as_user[@]}" "$cairn" run --grace "$patience" --dir "$dir" --interval 0.2 "$@" -- \
        heat "${plate[@]}" --work 1001
}

expect_heat() {
    let_go
    finish
    expect_code 0 "$what"
    cmp -s "$out" "$room/heat" || fail "$what: another answer: $(head -n 3 "$out")"
    expect_text "$err" 'restarted from snapshot' "$what"
    expect_no_text "$err" 'BAD TERMINATION|mpiexec@|proxy:|\[\[rank' "$what"
}

# expect_end STATUS PATTERN OPTION... -- PROGRAM ARG...
expect_end() {
    fresh
    launch -n 2 "${@:3}"
    finish
    expect_code "$1" "${*:3}"
    expect_text "$err" "$2" "${*:3}"
    expect_no_text "$out" 'BAD TERMINATION|YOUR APPLICATION' "${*:3}"
    expect_none_left "${*:3}"
}

refusals() {
    new_run "what MPICH cannot do is refused"
    expect_end 2 '--spares needs a Cairn that was built with Open MPI' --spares 1 -- heat
    expect_end 2 '--survive needs a Cairn that was built with Open MPI' --survive -- heat
    expect_end 2 'SIGUSR1, which requests a snapshot' --mpirun-args -disable-auto-cleanup -- heat
    expect_end 2 'not the MPI that Cairn was built with' -- "$steps_of_open_mpi"
}

endings() {
    new_run "how ranks end"
    expect_end 0 'done in' -- "$tools/ring" 5
    expect_end 7 'rank 1 ended with exit status 7' -- "$tools/ring" 5 / exit
    expect_end 134 'rank 1 crashed \(signal 6' -- "$tools/ring" 5 / crash
    expect_end 3 'heat: ' -- heat --size 0
    # Hydra alone would leave rank 0 waiting in MPI_Init.
    expect_end 4 'exit status 4' -- sh -c '[ "$PMI_RANK" = 0 ] || exit 4; exec "$0" 5' "$tools/ring"
    local absent='Rank 1 has exited without calling MPI_Init'
    expect_end 1 "$absent" -- sh -c '[ "$PMI_RANK" = 0 ] || exit 0; exec "$0" 5' "$tools/ring"
    expect_end 1 "$absent" -- sh -c '[ "$PMI_RANK" = 0 ] && exec "$0" 5
        until grep -q "has called MPI_Init" "$CAIRN_DIR/log/mpirun.log"; do sleep 0.1; done' "$tools/ring"
    expect_end 0 'done in' -- sh -c '[ "$PMI_RANK" = 1 ] ||
        until grep -q "without MPI" "$CAIRN_DIR/log/mpirun.log"; do sleep 0.1; done'
}

standard_input() {
    new_run "rank 0 reads more input than Hydra can pass on, in each launch"
    head -c 3000000 /dev/zero >"$room/input"
    run bash -c 'exec "$@" <"$0"' "$room/input" "${as_user[@]}" "$cairn" run --named-state -n 2 --dir "$dir" -- sh -c '
        bytes=$(wc -c)
        [ "$PMI_RANK$CAIRN_LAUNCH" != 00 ] || kill -KILL $$
        [ "$CAIRN_LAUNCH" = 0 ] || echo "$PMI_RANK $bytes"'
    expect_code 0 "$what"
    [ "$(sort "$out" | xargs)" = '0 3000000 1 0' ] || fail "$what: the ranks have read $(xargs <"$out")"
}

stopping() {
    new_run "Ctrl-C takes a last snapshot"
    launch_heat -n 2 --interval off
    await "the ranks" ranks_show "$dir" 2 'phase running .* done [1-9]'
    kill -INT "$pid"
    finish
    expect_code 85 "$what"
    launch_heat -n 2
    expect_heat

    new_run "an unmodified program gets SIGUSR1, and time to clean up after SIGTERM"
    launch -n 2 -- bash -c 'trap "echo >usr1.$PMI_RANK" USR1
        trap "[ $PMI_RANK = 0 ] && exit 1; sleep 1; echo cleaned; exit" TERM
        echo >"up.$PMI_RANK"; while :; do sleep 0.1; done'
    await "the ranks" ls "$work"/up.{0,1}
    kill -USR1 "$(mpirun_of "$pid")"
    await "SIGUSR1" ls "$work"/usr1.{0,1}
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    expect_text "$out" '^cleaned$' "$what"
    expect_none_left "$what"

    new_run "no rank outlives cairn run"
    launch_heat -n 2
    await "the ranks" ranks_show "$dir" 2 'phase running'
    must_kill "$pid"
    expect_none_left "$what"
}

job_is_killed() {
    new_run "a job of libcairn is relaunched"
    launch_heat -n 2
    await_snapshot
    must_kill "$(rank_pid "$dir" 1)"
    await_text "$err" 'rank 1 was killed \(signal 9\); restart 1 of'
    expect_heat
}

linked_is_killed() {
    new_run "a program of libcairnmpi is relaunched"
    launch -n 3 --interval 0.2 -- "$tools/linked" 60 1000 1:0:alltoall:20
    finish
    expect_code 0 "$what"
    expect_text "$err" 'rank 1 was killed \(signal 9\); restart 1 of' "$what"
    expect_text "$err" 'restarted from snapshot' "$what"
}

# Files go through ROMIO, which calls MPI's functions by their public names. mpis_calls.sh compares
# the transparent run with MPICH alone.
all_calls() {
    new_run "the program of all calls prints the same with libcairnmpi as with --transparent"
    run_transparent -n 3 -- env CALLS_NOT_ALONE=1 "$tools/calls"
    expect_text "$out" '^3 the profiling interface' "with --transparent"
    cp "$out" "$room/calls.out"
    fresh
    launch -n 3 -- env "LD_PRELOAD=$(find "$prefix" -name libcairnmpi.so)" CALLS_NOT_ALONE=1 "$tools/calls"
    finish
    expect_code 0 "$what"
    diff "$room/calls.out" "$out" || fail "$what: the output differs"
}

transparent_is_killed() {
    local program notes readme_form=yes typed_launcher=(mpirun.mpich)
    for program in "$tools/steps" "$steps_of_open_mpi"; do
        new_run "cairn mpirun relaunches ${program##*/}"
        [ "$program" != "$steps_of_open_mpi" ] || typed_launcher=(mpirun --oversubscribe)
        begin_transparent -n 2 --interval off -- "$program" "${steps[@]:1}"
        reach 2 && take_snapshot
        reach 4 && kill_program 1
        await_recoveries 1
        expect_completion
        expect_text "$notes" 'restarted from snapshot' "$what"
    done
}

job_script() {
    new_run "the step of a job script is relaunched"
    begin_transparent --script --interval 0.2 -- mpirun -n 2 "$steps_of_open_mpi" "${steps[@]:1}"
    reach 3
    await "a snapshot of the step" compgen -G "$dir/steps/*/snapshots/*/snapshot.h5"
    must_kill "$(rank_pid "$(compgen -G "$dir/steps/*/status" | head -n 1)/.." 1)"
    expect_completion
    grep -qs 'mpiexec.hydra' "$dir"/steps/*/log/mpirun.log || fail "$what: Hydra has not launched it"
    grep -qs 'restart 1 of' "$dir"/steps/*/log/mpirun.log || fail "$what: there was no relaunch"
}

users_build() {
    new_run "find_package chooses Cairn's MPI, and refuses another"
    mkdir -p "$room/project"
    cat >"$room/project/CMakeLists.txt" <<PROJECT
cmake_minimum_required(VERSION 3.22)
project(Mine LANGUAGES C Fortran)
find_package(Cairn 0.1 REQUIRED)
add_executable(ring $prefix/share/cairn/examples/ring.c)
target_link_libraries(ring PRIVATE Cairn::cairn)
add_executable(kinds $top/tests/mpi/languages/kinds.f90)
target_link_libraries(kinds PRIVATE Cairn::fortran)
PROJECT
    run cmake -S "$room/project" -B "$room/project/right" "-DCMAKE_PREFIX_PATH=$prefix"
    [ "$code" -ne 0 ] || run cmake --build "$room/project/right"
    expect_code 0 "$what"
    expect_end 0 'done in' -- "$room/project/right/ring"
    expect_end 0 'restart 1 of' --kill 1@50% -- "$room/project/right/kinds"
    run cmake -S "$room/project" -B "$room/project/wrong" "-DCMAKE_PREFIX_PATH=$prefix" -DMPI_EXECUTABLE_SUFFIX=.openmpi
    expect_text "$err" 'this Cairn was built with the MPICH family' "$what"
}

check_passes() {
    new_run "cairn check"
    run "${as_user[@]}" "$cairn" check --timeout "$patience" "$dir"
    [ "$code" -le 1 ] || show=$out fail "$what: exit status $code"
    show=$out expect_text "$out" 'mpirun has started a probe on 1 host' "$what"
}
