# shellcheck shell=bash disable=SC2034,SC2154
# --mpi=auto preloads libcairnmpi into an unmodified MPI program on all hosts. If one of them lacks
# the library, the program runs without it.

# Each host has a $room/local of its own.
install_on() {
    on "$1" mkdir -p "$room/local/lib"
    on "$1" cp "$build/src/libcairnmpi.so.0" "$room/local/lib"
}

unchanged_program() {
    local what="a program that nobody changed"
    echo "- $what; a host lacks libcairnmpi"
    mkdir -p "$room/tree/bin"
    cp "$cairn" "$room/tree/bin" && ln -s "$room/local/lib" "$room/tree/lib"
    install_on cairn && install_on stone
    cat >"$room/unchanged.sbatch" <<SCRIPT
#!/usr/bin/env bash
#SBATCH --nodes=3 --output=unchanged.log
for launcher in mpirun srun; do
    for cairn in "$cairn" "$room/tree/bin/cairn"; do
        "\$cairn" run --mpi=auto --launcher \$launcher --dir "$room/unchanged" --start-over -- "$tools/plain_ring" 20 || exit
    done
done
SCRIPT
    hand_in "$room/unchanged.sbatch"
    log=$room/unchanged.log show=$log
    release
    await_slurm 90 "$what" is_over
    [ "$(grep -c ' 3 processes: 630$' "$log")" -eq 4 ] || fail "$what: another answer"
    [ "$(grep -c 'restarting without libcairnmpi$' "$log")" -eq 2 ] || fail "$what: a host lacks libcairnmpi"
    expect_no_text "$log" 'ld\.so' "$what"
}

beside unchanged_program
