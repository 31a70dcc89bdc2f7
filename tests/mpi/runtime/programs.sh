#!/usr/bin/env bash
# timeout: 240
# wide
# covers: src/mpi
# Real programs, from Debian's packages, over libcairnmpi: the same results as with Open MPI alone.
# LAMMPS is killed as well, and goes on from its own restart file.
in_memory=yes
. "$(dirname "$0")/../common.sh"
export OPENBLAS_NUM_THREADS=1 OMP_NUM_THREADS=1
for program in hpcc lmp; do
    command -v $program >/dev/null || skip "there is no $program"
done
scalapack=$(compgen -G '/usr/lib/*/scalapack/openmpi-tests' | head -n 1)
[ -n "$scalapack" ] || skip "the tests of ScaLAPACK are not there"

# over HOW NAME COMMAND...: four processes of it in a folder of their own, with Open MPI alone (no)
# over libcairnmpi (auto), or with --watch mpi (watch). All that it says is in NAME.HOW.
over() {
    local how=$1 name=$2 options=(--named-state) prefix=()
    [ "$how" = no ] || prefix=("${on_libcairnmpi[@]}")
    [ "$how" != watch ] || options+=(--watch=mpi)
    shift 2
    mkdir -p "$room/$name-$how" && cp "$room/input"/* "$room/$name-$how" && cd "$room/$name-$how" || exit 1
    run "$cairn" run --quiet "${options[@]}" --dir "$room/dir" --start-over -n 4 -- "${prefix[@]}" "$@"
    expect_code 0 "$name, $how"
    expect_no_text "$err" 'cairn: run: warning' "$name"
    cat "$out" hpccoutf.txt >"$room/$name.$how" 2>/dev/null
}

# same NAME COUNT SCRIPT: sed prints so many lines of results, and the same ones.
same() {
    local how
    for how in no auto; do
        sed -En "$3" "$room/$1.$how" | sort >"$room/$1.$how.results"
    done
    [ "$(wc -l <"$room/$1.no.results")" -ge "$2" ] || fail "$1: Open MPI alone has no results"
    diff "$room/$1.no.results" "$room/$1.auto.results" >"$room/difference" ||
        show=$room/difference fail "$1 has other results over libcairnmpi"
}

mkdir "$room/input"
awk '{ print $0 " " }' >"$room/input/hpccinf.txt" <<'TEXT'
HPL
four processes
HPL.out
8
1
100 N
1
20 NB
0
1
2 P
2 Q
16.0 threshold
1
2
1
4
1
2
1
1
1
1
1
1
2
64
0
0
1
8
ignored
0
0
0
0
TEXT
cp "$(readlink -f "$scalapack/QR.dat")" "$room/input/QR.dat"

echo "- hpcc, with all its checks"
for how in no auto watch; do
    over $how hpcc hpcc
done
expect_text "$room/hpcc.auto" '^Success=1$' hpcc
# A line with processor times is there only if it took some.
same hpcc 17 '/^Found |residual checks|^\|\|Ax|^(Success|.*_Errors|.*_residual)=/p; s/^WALL .* (PASSED|FAILED) .*/\1/p'

# Without times, and without residuals, which depend on the order in which processes are summed up.
echo "- ScaLAPACK: factorization into Q and R"
for how in no auto; do
    over $how scalapack "$scalapack/xdqr"
done
same scalapack 380 's/^WALL(( +[0-9]+){6})( +[^ ]+){2} +([A-Z]+).*/\1 \4/p; / tests .*(checks|values)/p'

echo "- LAMMPS, killed when it has written a restart file"
cat >"$room/input/melt.in" <<'TEXT'
units lj
lattice fcc 0.8442
region box block 0 5 0 5 0 5
create_box 1 box
create_atoms 1 box
mass 1 1.0
velocity all create 3.0 87287
include forces.in
run 50
write_restart melt.restart
shell sh wait.sh
run 50
TEXT
cat >"$room/input/forces.in" <<'TEXT'
pair_style lj/cut 2.5
pair_coeff 1 1 1.0 1.0 2.5
neigh_modify every 10 delay 0 check no
fix 1 all nve
thermo 10
TEXT
printf '%s\n' 'read_restart melt.restart' 'include forces.in' 'run 50' >"$room/input/go-on.in"
# shellcheck disable=SC2016 # for the script
echo 'touch "waiting-$OMPI_COMM_WORLD_RANK"; until [ -e ../go ]; do sleep 0.1; done' >"$room/input/wait.sh"
touch "$room/go"
over watch lammps lmp -in melt.in
over no lammps lmp -in melt.in
rm "$room/go"
mkdir "$room/killed" && cp "$room/input"/* "$room/killed" && cd "$room/killed" || exit 1
begin "$cairn" run --dir "$room/killed-dir" -n 4 --resume-with '-in go-on.in' -- lmp -in melt.in
# Rank 0 has then closed the restart file, for which it needs all ranks.
until_true 60 test -e waiting-0 -a -s melt.restart || give_up "LAMMPS has written no restart file"
must_kill "$(ranks_of "$pid" | tail -n 1)"
finish
expect_code 0 "LAMMPS, killed"
expect_deaths 1 "LAMMPS"
cp "$out" "$room/lammps.auto"
for how in no auto; do # each step once: the restart shows the one at which it begins again
    sed -i -En '/^ +[0-9]+( +-?[0-9.e-]+){5} *$/p' "$room/lammps.$how" && sort -u -o "$room/lammps.$how" "$room/lammps.$how"
done
same lammps 11 p
cd / && report
