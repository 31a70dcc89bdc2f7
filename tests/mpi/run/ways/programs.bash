# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# The programs of the tables in mpi/run/ways.sh, cluster/slurm/ways.sh and cluster/grid_engine_ways.sh.

# compile_series PREFIX FOLDER: installs Cairn, and compiles `serial` and those that it lists in
# $parallel_series and $appending_series.
compile_series() {
    local sources=$top/tests/mpi/run/ways flags
    local -x PKG_CONFIG_PATH=$1/lib/pkgconfig:$1/lib64/pkgconfig:${PKG_CONFIG_PATH-}
    parallel_series=(./unchanged ./named) appending_series=(./named-appending)
    cmake --install "$build" --prefix "$1" || return
    read -ra flags <<<"$(pkg-config --cflags --libs cairnmpi)"
    cc "$sources/series.c" -o "$2/serial" &&
        mpicc -DPARALLEL "$sources/series.c" -o "$2/unchanged" &&
        mpicc -DPARALLEL -DNAMED "$sources/series.c" -o "$2/named" "${flags[@]}" &&
        cp "$tools/layer_appending" "$2/named-appending" || return
    pkg-config --exists cairn-fortran || return 0
    parallel_series+=(./fortran) appending_series+=(./fortran-appending)
    read -ra flags <<<"$(pkg-config --cflags --libs cairn-fortran)"
    mpif90 "$sources/series.f90" -o "$2/fortran" "${flags[@]}" &&
        mpif90 "$sources/appending.f90" -o "$2/fortran-appending" "${flags[@]}"
}
