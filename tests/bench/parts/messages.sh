# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Messages: Cairn's channels and libcairnmpi against Open MPI alone.

channel_round() {
    sampled "${launch[@]}" -n 2 "$build/bin/bench_channel" "$1"
}

bench_channel() {
    section "Cairn's channels" 'Two ranks on one host. The baseline is the same exchange with MPI_Send and MPI_Recv,
        without Cairn and with MPI_THREAD_SINGLE.'
    measure channel_round cairn raw
    row 'round trip of 8 B' s '<=1.2' 'cairn:8 B' 'raw:8 B'
    row 'round trip of 64 KiB' s '<=1.03' 'cairn:64 KiB' 'raw:64 KiB'
    row 'round trip of 4 MiB' s '<=1.03' 'cairn:4 MiB' 'raw:4 MiB'
    row 'message rate, 8 B, 64 in flight' /s '>=0.7' cairn:rate raw:rate
}

# The samples that a program has printed, and the time of the main loop of LAMMPS.
loop_times() {
    sed -En '/^SAMPLE/p; s/^Loop time of ([0-9.e-]+) on .*/SAMPLE\tLAMMPS\t\1/p' "$work/out"
}

# Runs the command in ${program[@]} on $ranks ranks, over libcairnmpi (cairn) or not (plain).
program_round() {
    local preload=()
    [ "$1" = plain ] || preload=(-x "LD_PRELOAD=$build/src/libcairnmpi.so")
    quietly "${launch[@]}" -n "$ranks" "${preload[@]}" "${program[@]}"
    if [ -f "$work/hpccoutf.txt" ]; then
        grep -q ' 0 tests completed and failed' "$work/hpccoutf.txt" || { echo "bench: HPL: wrong" >&2 && exit 1; }
        sed -n 's/^HPL_time=/SAMPLE\tHPL\t/p' "$work/hpccoutf.txt"
        rm "$work/hpccoutf.txt"
    fi
    loop_times
}

# program_row GOAL NAME [DETAIL]
program_row() {
    row "$2${3:+, $3}, $ranks ranks" s "$1" "cairn:$2" "plain:$2"
}

measure_program() {
    local program=("$@")
    measure program_round cairn plain
}

hpl_row() {
    command -v hpcc >/dev/null || { not_measured "HPL, $ranks ranks" 'no hpcc' && return; }
    sed -E "s/^[0-9]+( +Ns)$/1000\1/; s/^[0-9]+( +Ps)$/$((ranks / 2))\1/; s/^[0-9]+( +Qs)$/2\1/" \
        /usr/share/doc/hpcc/examples/_hpccinf.txt >"$work/hpccinf.txt"
    measure_program --wdir "$work" hpcc
    program_row '<=1.15' HPL '1000 unknowns'
}

# write_melt STEPS [SIDE]: an input of LAMMPS with 4 x SIDE^3 atoms, by default 32,000.
write_melt() {
    cat >"$work/melt.in" <<TEXT
units lj
lattice fcc 0.8442
region box block 0 ${2:-20} 0 ${2:-20} 0 ${2:-20}
create_box 1 box
create_atoms 1 box
mass 1 1.0
velocity all create 1.44 87287 loop geom
pair_style lj/cut 2.5
pair_coeff 1 1 1.0 1.0 2.5
neighbor 0.3 bin
neigh_modify delay 0 every 20 check no
fix 1 all nve
run $1
TEXT
}

lammps_row() {
    command -v lmp >/dev/null || { not_measured "LAMMPS, $ranks ranks" 'no lmp' && return; }
    write_melt 60
    measure_program lmp -log none -in "$work/melt.in"
    program_row '<=1.05' LAMMPS '32,000 atoms'
}

between_round() {
    sampled "${launch[@]}" -n 4 "$build/bin/bench_between" "$1"
}

bench_mpi() {
    local ranks=2
    section 'MPI programs with libcairnmpi' 'The baseline is the same binary on Open MPI alone. The CoMD-like loop
        is molecular dynamics, and the HPCG-like loop conjugate gradients. For HPL and LAMMPS the figure is the main
        loop time that they report.'
    measure_program "$build/bin/mpi_calls" pingpong
    program_row '<=1.25' 'round trip of 8 B'
    program_row '<=1.05' 'round trip of 64 KiB'
    program_row '<=1.03' 'round trip of 4 MiB'
    for ranks in 2 4; do
        measure_program "$build/bin/mpi_calls" collective
        program_row '<=1.5' 'Allreduce 8 B'
        program_row '<=1.5' 'Allreduce 1 MiB'
        program_row '<=1.5' 'Alltoall 1 KiB'
        measure_program "$build/bin/mpi_atoms" 600
        program_row '<=1.05' 'CoMD-like loop'
        measure_program "$build/bin/mpi_solve" 200
        program_row '<=1.05' 'HPCG-like loop'
        hpl_row
        lammps_row
    done
    measure between_round cairn raw
    row "native Allreduce after \`cairn_mpi_begin\`, 4 ranks" s none cairn:time raw:time
}
