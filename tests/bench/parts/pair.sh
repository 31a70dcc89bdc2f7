# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# Two ranks, on two hosts and on one: --transparent and libcairnmpi against Open MPI alone.
#
# BENCH_ROWS is a regular expression that selects rows by name, such as 'two hosts,
# libcairnmpi.*MiB'.

declare -A pair_ways=([transparent]=--transparent [library]=libcairnmpi)

# pair_round VARIANT: runs ${program[@]} on $where, as transparent, library or plain.
pair_round() {
    local start=("${launch[@]}") hosts=() placement=()
    if [ "$where" = 'two hosts' ]; then
        hosts=("$here/hosts" "$work/hosts")
        start=(mpirun --hostfile "$work/hosts" --bind-to none)
        placement=(--hostfile "$work/hosts" --mpirun-args '--bind-to none')
    fi
    case $1 in
    transparent) start=("${transparent[@]}" --interval off "${placement[@]}" -n 2 --) ;;
    library) start+=(-n 2 -x "LD_PRELOAD=$build/src/libcairnmpi.so") ;;
    plain) start+=(-n 2) ;;
    esac
    quietly "${hosts[@]}" "${start[@]}" "${program[@]}"
    "$samples"
}

# pair_rows [NAME GOAL]...: measures the selected rows, for each of ${ways[@]}. With by_name=yes
# the program gets their names as arguments.
pair_rows() {
    local -A goals=() is_used=()
    local names=() variants=(plain) name way program=("${program[@]}")
    while [ $# -gt 0 ]; do
        for way in "${ways[@]}"; do
            [[ "$where, ${pair_ways[$way]}: $1" =~ ${BENCH_ROWS:-.} ]] || continue
            [ -n "${is_used[$1]-}" ] || names+=("$1")
            goals[$way:$1]=$2 is_used[$1]=yes is_used[$way]=yes
        done
        shift 2
    done
    [ ${#names[@]} -gt 0 ] || return 0
    [ -z "${by_name-}" ] || program+=("${names[@]}")
    # The baseline runs between the two, so that it is close in time to both.
    [ -z "${is_used[transparent]-}" ] || variants=(transparent plain)
    [ -z "${is_used[library]-}" ] || variants+=(library)
    measure pair_round "${variants[@]}"
    for way in "${ways[@]}"; do
        for name in "${names[@]}"; do
            [ -z "${goals[$way:$name]-}" ] ||
                row "$where, ${pair_ways[$way]}: $name" s "${goals[$way:$name]}" "$way:$name" "plain:$name"
        done
    done
}

# The second run of the input counts; the first is the warm-up.
lammps_step() {
    sample 'a step of LAMMPS, 1,372 atoms' \
        "$(awk '/^Loop time of/ { step = $4 "/" $9 } END { print step }' "$work/out")"
}

pair_lammps() {
    local samples=lammps_step program=(lmp -log none -in "$work/melt.in")
    command -v lmp >/dev/null || { not_measured LAMMPS 'no lmp' && return; }
    write_melt 400 7
    echo 'run 2000' >>"$work/melt.in"
    pair_rows 'a step of LAMMPS, 1,372 atoms' '<=1.05'
}

gromacs_step() {
    sample 'a step of GROMACS, 648 atoms' "$(awk '$1 == "Time:" { print $3 }' "$work/water.log") / 2000"
    rm "$work"/water.{log,edr}
}

# write_water BOXES: so many boxes of 216 molecules in each direction.
write_water() {
    local inputs=$top/tests/mpi/transparent/inputs/gmx
    grep -v '^nst' "$inputs/water.mdp" >"$work/water.mdp"
    cp "$inputs/water.top" "$work"
    quietly env -C "$work" gmx solvate -cs spc216 -box 1.86206 -scale 0 -o box.gro
    quietly env -C "$work" gmx genconf -f box.gro -nbox "$1" -o start.gro
    echo "SOL $((216 * $1 ** 3))" >>"$work/water.top"
    quietly env -C "$work" gmx grompp -f water.mdp -c start.gro -p water.top -o water.tpr
}

# The timers are reset after the warm-up.
pair_gromacs() {
    local samples=gromacs_step
    local program=(gmx_mpi mdrun -deffnm "$work/water" -ntomp 1 -pin off -dlb no -notunepme -noconfout
        -nsteps 2400 -resetstep 400)
    command -v gmx_mpi >/dev/null || { not_measured GROMACS 'no gmx_mpi' && return; }
    write_water 1
    pair_rows 'a step of GROMACS, 648 atoms' '<=1.05'
}

bench_pair() {
    local where samples=loop_times ways=(transparent library) program=("$build/bin/mpi_calls")
    section 'Two ranks' 'The baseline is the same binary on Open MPI alone, and no snapshot is taken. The two hosts are
        network namespaces with one core each, joined by TCP. Timing begins after a warm-up. A strided message is every
        other double of an array; the rows with blocks are round trips of other vectors. One-sided calls use a window
        from MPI_Win_allocate, and each is followed by a flush.'
    [ -e "$build/libexec/cairn/cairn-companion" ] || ways=(library)
    where='one host'
    by_name=yes pair_rows '64 messages of 8 B at a time' '<=1' \
        'strided round trip of 8 KiB' '<=1.25' 'strided round trip of 512 KiB' '<=1.25' \
        '1 MiB in blocks of 8 B, 16 B apart' '<=1.25' '8 KiB in blocks of 8 B, 8 KiB apart' none \
        '128 KiB in blocks of 128 B, 256 B apart' '<=1.25' '512 KiB in blocks of 1 KiB, 2 KiB apart' '<=1.25'
    program=("$build/bin/mpi_get")
    pair_rows 'MPI_Get of 8 B' '<=1.1' 'MPI_Get of 64 KiB' '<=2' 'MPI_Put of 8 B' none MPI_Fetch_and_op none
    if [ "$(id -u)" -ne 0 ] || [ "$(nproc)" -lt 2 ]; then
        not_measured 'two hosts' 'needs root and 2 cores'
        return
    fi
    where='two hosts' program=("$build/bin/mpi_calls")
    by_name=yes pair_rows 'round trip of 8 B' '<=1.25' 'round trip of 8 KiB' '<=1.25' 'round trip of 4 MiB' '<=1.25' \
        'Allreduce 8 B' '<=1.25' 'Allreduce 1 MiB' '<=1.25' 'Bcast 1 MiB' '<=1.25' \
        '64 messages of 8 B at a time' '<=1'
    program=("$build/bin/mpi_idle" first)
    pair_rows 'round trip after a wait of 200 ms' '<=1.25'
    if [ "${ways[0]}" = transparent ]; then
        ways=(transparent)
        pair_lammps
        pair_gromacs
    fi
}
