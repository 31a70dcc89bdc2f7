#!/usr/bin/env bash
# timeout: 900
# covers: src/mpi/front/mpich src/mpi/local src/transparent/remote src/transparent/standin
# covers: tests/cluster/mpich
# main
# Applications that were built with MPICH run on two hosts under --transparent, and are killed at
# random moments, with and without spares. Their output and files are those of an undisturbed run.
#
#   mpich_hosts.sh [APPLICATION...]    fortran, h5py, petsc or meep; default: h5py
#
# KILLS=N kills each N times; with 8, in all the ways of kills.bash. hosts.sh says what the hosts
# are.
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
# shellcheck source=../mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
# shellcheck source=../mpi/transparent/kills.bash
. "$top/tests/mpi/transparent/kills.bash"
# shellcheck source=hosts.sh
. "$top/tests/cluster/hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}
TMPDIR=$room/tmp # for kills.bash; it is not exported
unset OMPI_MCA_btl_vader_backing_directory OMPI_MCA_btl_sm_backing_directory
OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1
limit=150 interval=1

mkdir "$room/remote" && give "$room/remote"
remote_user=("${ordinary[@]}" env "HOME=$room/home" "TEST_OWNER=$room" "LD_PRELOAD=$room/preload_trip.so" "TRIP=$trip")
hosts_with_ssh stone moss
as_user=(nsenter --net --uts --mount --pid --target "${host_of[head]}" -- "${as_user[@]}")
printf 'stone slots=2\nmoss slots=6\n' >"$room/hostfile" # three ranks and the spares
run_options=(--hostfile "$room/hostfile")

# ---------------------------------------------------------------- processes, by their ids outside

# outer_pid RANK ID: of the process with this id on the host of the rank.
outer_pid() {
    local host id
    host=$(heartbeats "$dir" "$1" | sed -n 's/.* host \([a-z]*\) .*/\1/p')
    for id in ${host:+$(below "${host_of[$host]}")}; do
        ! grep -Eqs "^NSpid:(\s[0-9]+){$depth}\s$2(\s|$)" "/proc/$id/status" || { echo "$id" && return; }
    done
    return 1
}
depth=$(awk '/^NSpid:/ { print NF - 1 }' /proc/$$/status)

companion_of() {
    outer_pid "$1" "$(rank_pid "$dir" "$1")"
}

keeper_of() {
    local words
    { read -ra words <"$dir/status/keeper-$(printf %06d "$1")"; } 2>/dev/null && outer_pid "$1" $((10#${words[5]}))
}

job_processes() {
    echo "$pid"
    below "$pid"
    left_over
}

# ---------------------------------------------------------------- the applications

# in_python NAME ENVIRONMENT SCRIPT ARGUMENT
in_python() {
    conda_mpi "$2"
    program "$1" 3 "$mpi_prefix/bin/python" "$3" "$4"
    cp "$top/tests/cluster/mpich/$3" "$room/inputs/$1/"
}

is_on_both_hosts() {
    [ "$(heartbeats "$dir" | sed -n 's/.* host \([a-z]*\) .*/\1/p' | xargs)" = 'stone stone moss' ]
}

# is_killed [KIND]: the results of an undisturbed run are also those of KIND.
is_killed() {
    fresh_directories
    interval=off start_transparent
    way=undisturbed poll is_on_both_hosts || fail "$name: the ranks are not on both hosts"
    collect undisturbed
    expect_deaths 0 "$name, undisturbed"
    expected=undisturbed
    [ -z "${1-}" ] || same_results "$1" undisturbed
    survives "${KILLS:-3}"
}

fortran() {
    mpi_compile mpich43 "$room/relax" -O1 -DWAY=3 "$top/tests/mpi/transparent/plain_relax.F90"
    program fortran 3 "$room/relax" 1000
    under_mpiexec mpich43
    is_killed mpiexec
}

h5py() {
    in_python h5py h5py fields.py 4
    under_mpiexec h5py
    is_killed mpiexec
}

# Its sums depend on the order in which an MPI adds them, so MPICH alone gives other last digits.
petsc() {
    in_python petsc apps heat.py 16
    is_killed
}

# HDF5 notes when an object was written, and Meep how long it ran.
mask_meep() {
    local file
    sed -i '/^Elapsed run time\|^Using MPI version/d' stdout
    for file in waveguide-ez.h5 waveguide-eps-*.h5; do
        h5dump -m %a "$file" >"$file.text" && rm "$file" || return
    done
}

meep() {
    in_python meep apps waveguide.py 60
    under_mpiexec apps
    is_killed mpiexec
}

[ $# -gt 0 ] || { set -- h5py && ways=(in_place:4 whole_job:4 relaunched:0); }
for application; do
    "$application"
done
report_kills
