# shellcheck shell=bash disable=SC2034,SC2154 # nfs_common.sh reads and sets these
# The modes of nfs_common.sh whose job is mpi_io/. Its files must be those that the same program
# writes on a local disk without Cairn.
#
#   io-openmpi   a transparent run of Open MPI's program, with HDF5 and PnetCDF
#   io-mpich     the same of MPICH's; its PnetCDF is conda's, since Debian has none
#   io-short     that without the libraries, which take a guest long to load
#   io-linked    Open MPI's program over libcairnmpi; it can meet no faults
#
# On a mount with nolock the job avoids what needs locks. A second run uses it, and must be refused.
# shellcheck source=tests/mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
# Later releases need a newer C++ library than Debian 12 has.
conda_packages[pnetcdf]='libpnetcdf=1.12.3=mpi_mpich_*'

# Guests cannot see conda's directory. Debian's MPICH has the same interface under other names.
borrow_pnetcdf() {
    local name libraries
    conda_install pnetcdf || skip "PnetCDF for MPICH is not tested: $mpi_missing"
    libraries=/usr/lib/$(gcc -print-multiarch)
    install -m 755 "$mpi_prefix"/lib/libpnetcdf.so.? "$1"
    install -m 644 "$mpi_prefix/include/pnetcdf.h" "$1"
    for name in '' fort cxx; do
        ln -s "$libraries/libmpich$name.so.12" "$1/libmpi$name.so.12"
    done
}

# build_io MODE: makes $shared/MODE/mpi_io, unless it is there.
build_io() {
    local place=$shared/$1 from=$top/tests/sites/mpi_io mpi=openmpi more=()
    [ ! -d "$place" ] || return 0
    install -d -m 755 "$place"
    case $1 in
    io-openmpi) more=(-lpnetcdf) ;;
    io-linked) more=(-lpnetcdf "-L$build/src" -lcairnmpi "-Wl,-rpath,$build/src") ;;
    io-mpich)
        borrow_pnetcdf "$place"
        mpi=mpich more=("-I$place" "$place"/libpnetcdf.so.? "-Wl,-rpath,$place")
        ;;
    io-short) mpi=mpich ;;
    *) give_up "no such mode: $1" ;;
    esac
    [ "$1" = io-short ] || more=(-DLIBRARIES -I/usr/include/hdf5/serial "$from"/{hdf5,pnetcdf}.c
        /usr/lib/*/"libhdf5_$mpi".so.*.* "${more[@]}")
    run "mpicc.$mpi" -O1 "$from/main.c" "${more[@]}" -o "$place/mpi_io"
    [ "$code" -eq 0 ] || give_up "$1: the job cannot be built"
    chmod 755 "$place/mpi_io"
}

prepare_io() {
    local steps=$((8 * ${#faults[@]} + 4)) locks=1 plain=${mode/linked/openmpi} turn launcher=(mpiexec.mpich)
    [[ $mount != *nolock* ]] || locks=0
    [ "$plain" != io-openmpi ] || launcher=(mpirun "${raw[@]}" --allow-run-as-root --oversubscribe)
    build_io "$mode"
    build_io "$plain"
    program=("$shared/$mode/mpi_io" "$steps" "$locks" "$gates")
    options+=(--interval off)
    [ "$mode" = io-linked ] || options+=(--transparent)
    rm -rf "$shared/plain" "$gates"
    install -d -m 755 "$shared/plain" "$gates"
    run env -C "$shared/plain" "${launcher[@]}" -n "$ranks" "$shared/$plain/mpi_io" "$steps" "$locks"
    expect_code 0 "$case: the run without Cairn"
    cp "$out" "$room/expected"
    chmod -R a+rX "$shared/plain"
    for turn in "${!faults[@]}"; do
        touch "$gates/$((8 * turn + 3))" "$gates/$((8 * turn + 8))"
    done
    touch "$gates/$((steps - 1))"
}

io_works() {
    churn_works
}

advance_io() {
    advance_churn
}

conclude_io() {
    conclude_churn
    [[ $mount == *nolock* ]] || return 0
    vm_on "${hosts[0]}" "mkdir /nfs/$((++runs))"
    program[2]=1
    launch "${hosts[@]}"
    finish
    expect_code 3 "$case: what needs locks"
    expect_text "$err" 'out/contested: the shared file pointer needs file locks, and this mount has none between' \
        "$case"
}
