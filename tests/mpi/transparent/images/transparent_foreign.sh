#!/usr/bin/env bash
# timeout: 1800
# wide
# covers: src/transparent src/mpi/front tests/mpi/transparent/inputs
# main: lmp
# Programs from Debian's packages under `cairn mpirun`, as an ordinary user. Undisturbed
# or killed in five ways, they print and write what they do under mpirun.
#
#   transparent_foreign.sh [lmp gmx pw hpcc python]
#
# KILLS=200 is the long form. The kills are divided among the programs; the default is 5 for each.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source-path=SCRIPTDIR source=../kills.bash
. "$(dirname "$0")/../kills.bash"

subjects=("$@")
[ $# -gt 0 ] || subjects=(lmp gmx pw hpcc python)
kills=$(((${KILLS:-$((5 * ${#subjects[@]}))} + ${#subjects[@]} - 1) / ${#subjects[@]}))
cp -r "$top/tests/mpi/transparent/inputs" "$room/"

has() {
    command -v "$1" >/dev/null || [ -e "$1" ] || { left_out "$1 is not installed" && false; }
}

# The masks remove what differs between two undisturbed runs, and fail if the results are missing.

set_up_lmp() {
    has lmp && program lmp 4 lmp -in melt.in -var steps 2000
}

mask_lmp() {
    sed -i -E 's/(Loop time of|CPU =|Total wall time:) [^ ]+/\1 TIME/' stdout log.lammps && [ -s melt.data ]
}

set_up_gmx() {
    has gmx_mpi || return
    program gmx 2 gmx_mpi mdrun -deffnm water -ntomp 2 -reprod -pin off
    run env -C "$room/inputs/gmx" gmx_mpi solvate -cs spc216 -box 2.6 -o start.gro -p water.top
    expect_code 0 "gmx solvate"
    run env -C "$room/inputs/gmx" gmx_mpi grompp -f water.mdp -c start.gro -p water.top -o water.tpr
    expect_code 0 "gmx grompp"
}

# The checkpoint has the time and a checksum of the log, so its text is compared.
mask_gmx() {
    gmx_mpi dump -cp water.cpt 2>/dev/null |
        awk '/^output filename/ { is_log = /\.log$/ } !/^generation time/ && !(is_log && /^file_/)' >water.cpt.txt &&
        grep -q '^x ' water.cpt.txt && rm water.cpt &&
        sed -i -E '/^(Process ID|Started mdrun|Writing checkpoint|DD +step)/s/[:,0-9].*//
            /^ *(Dynamic load balancing report|R E A L +C Y C L E)/,/^Finished mdrun/d' water.log
}

set_up_pw() {
    has pw.x && has /usr/share/espresso/pseudo/Si.pz-vbc.UPF && program pw 2 pw.x -in silicon.in
}

mask_pw() {
    sed -i -E 's/(starts on|terminated on|spent up to now).*/\1/; s/:[ 0-9.hms]+CPU[ 0-9.hms]+WALL/: TIME/' stdout &&
        sed -i -E 's/<(created|closed|cpu|wall)\b.*/<\1/' scratch/silicon.xml scratch/silicon.save/*.xml &&
        grep -q 'JOB DONE' stdout
}

set_up_hpcc() {
    has hpcc && program hpcc 2 hpcc
}

# It is a benchmark with random inputs: all numbers differ but those of its verdicts, and some
# remarks depend on the measured times.
mask_hpcc() {
    sed -i -E '/^(Found |Success=|.*_Errors=|Node\(s\) with error)|tests (completed|skipped)/b
        /^CPU +[0-9]|clock granularity|^Current time|^MPI_Wtime granularity|^Use MPI_Wtick/d
        s/ *-?([0-9][0-9.]*(e[-+]?[0-9]+)?|\binf\b|\bnan\b) */ N /g' hpccoutf.txt && grep -q '^Success=1$' hpccoutf.txt
}

set_up_python() {
    has /usr/lib/python3/dist-packages/mpi4py && has /usr/lib/python3/dist-packages/h5py &&
        program python 2 /usr/bin/python3 matrices.py 800
}

# transparent_languages.sh stops the MPI programs of the other languages.
survives_stop() {
    local ways=(stopped:0)
    survives 1
}

# hpcc writes only between its benchmarks, so a kill seldom finds a change to undo.
survives_without_undo() {
    local ways=("${ways[@]}")
    without_undo
    survives "$kills"
}

for subject in "${subjects[@]}"; do
    "set_up_$subject" || continue
    under_mpirun
    undisturbed
    same_results mpirun undisturbed
    if [ "$subject" = hpcc ]; then
        survives_without_undo
    else
        survives "$kills"
    fi
    [ "$subject" != python ] || survives_stop
done
[ ${#kills_by_way[@]} -gt 0 ] || [ "$failures" -gt 0 ] || skip "none of the programs is installed"
report_kills
