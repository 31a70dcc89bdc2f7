# shellcheck shell=bash disable=SC2034,SC2154 # the variables are ../mpich.sh's
# A run that one carrier has begun is finished by the other, after the first installation is gone.

# use_copy CAIRN: makes $cairn that of a new copy of the installation or build tree.
use_copy() {
    rm -rf "$room/first" && mkdir -p "$room/first/bin"
    cp "$1" "$room/first/bin/" && cp -R "${1%/bin/cairn}/libexec" "$room/first/"
    chmod -R a+rX "$room/first"
    cairn=$room/first/bin/cairn
}

# change_carrier FIRST SECOND PROGRAM OPTION...
change_carrier() {
    local cairn
    use_copy "$1"
    begin_transparent -n 2 --interval off "${@:4}" -- "$3" "${steps[@]:1}"
    reach 3
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    collect_output
    rm -rf "$room/first"
    cairn=$2
    begin "${as_user[@]}" "$cairn" resume "$dir"
    reach 5 && take_snapshot
    kill_program 1
    await_recoveries 1
    expect_completion
}

other_carriers() {
    local program
    for program in "$tools/steps" "$steps_of_open_mpi"; do
        new_run "${program##*/} goes from Open MPI to MPICH"
        change_carrier "$open_mpi_cairn" "$cairn" "$program" --spares 1 --mpirun-args '--mca pml ob1'
        expect_text "$err" \
            "Open MPI has carried .* MPICH does; --mpirun-args '--mca pml ob1' is dropped.* --spares 1 is" \
            "$what"
        new_run "${program##*/} goes from MPICH to Open MPI"
        change_carrier "$cairn" "$open_mpi_cairn" "$program" --mpirun-args '-launcher fork'
        expect_text "$err" "MPICH has carried .* Open MPI does; --mpirun-args '-launcher fork' is dropped" "$what"
    done

    new_run "named state goes from Open MPI to MPICH and back"
    cp "$jobs/heat" "$work/solver"
    stop_solver "$open_mpi_cairn" run -n 2 --dir "$dir" --spares 1 --copies partner --interval shared=off,memory=9 -- \
        ./solver "${plate[@]}" --work 1001
    cp "$prefix/libexec/cairn/heat" "$work/solver"
    stop_solver "$cairn" resume "$dir" -n 3
    expect_text "$err" '--copies partner is dropped.* memory=9 is dropped from --interval' "$what"
    expect_text "$err" 'restarted from snapshot' "$what"
    cp "$jobs/heat" "$work/solver"
    begin "${as_user[@]}" "$open_mpi_cairn" resume "$dir"
    expect_heat
}

has_begun_step() {
    grep -q '^cairn: restarted from' "$err" || [ "$(newest_snapshot)" -eq 0 ] || return
    rank_shows "$dir" 0 'phase running .* done [1-9]'
}

# stop_solver COMMAND...
stop_solver() {
    begin_lasting 1001 "${as_user[@]}" "$@"
    await "the solver" has_begun_step
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
}
