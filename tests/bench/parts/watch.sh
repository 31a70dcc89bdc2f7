# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# What --watch mpi costs real programs. A report ends the benchmarks.

# Runs the command in ${program[@]} on 2 ranks, with --watch mpi (cairn) or on Open MPI alone (plain).
watched_round() {
    local run=("$cairn" run --quiet --dir "$dir" -n 2 --named-state) prefix=()
    [ "$1" = plain ] || run+=(--watch=mpi) prefix=(env "LD_PRELOAD=$build/src/libcairnmpi.so")
    rm -f "$work/hpccoutf.txt"
    timed env --chdir "$work" "${run[@]}" -- "${prefix[@]}" "${program[@]}"
    ! grep '^cairn: run: ' "$work/err" >&2 || exit 1
    loop_times
}

bench_watch() {
    local program
    section 'Checking the use of MPI' 'Debian'\''s programs on 2 ranks with `--watch mpi`, which reports nothing in
        them. The baseline is Open MPI alone.'
    if command -v lmp >/dev/null; then
        write_melt 200
        program=(lmp -log none -in melt.in)
        measure watched_round cairn plain
        row 'LAMMPS, 32,000 atoms, the whole run' s '<=1.15' cairn:time plain:time
        row 'its main loop' s '<=1.15' cairn:LAMMPS plain:LAMMPS
    else
        not_measured LAMMPS 'no lmp'
    fi
    if command -v hpcc >/dev/null; then
        sed -E 's/^[0-9]+( +Ns)$/1000\1/; s/^[0-9]+( +Ps)$/1\1/; s/^[0-9]+( +Qs)$/2\1/' \
            /usr/share/doc/hpcc/examples/_hpccinf.txt >"$work/hpccinf.txt"
        program=(hpcc)
        measure watched_round cairn plain
        row 'hpcc, 1000 unknowns, the whole run' s '<=1.15' cairn:time plain:time
    else
        not_measured hpcc 'no hpcc'
    fi
    program=("$build/bin/mpi_solve" 200)
    measure watched_round cairn plain
    row 'HPCG-like loop' s none 'cairn:HPCG-like loop' 'plain:HPCG-like loop'
}
