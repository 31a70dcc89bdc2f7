# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with ../common.sh and the tests
# Other MPIs than the one that Cairn was built with. A test reads ../common.sh or
# ../transparent/common.sh first. An MPI is named `mpich` (Debian's), or as in conda_packages.
# `standard` is the libmpi_abi of mpich5, which has the standard ABI, and only for C.

declare -A conda_packages=(
    [mpich3]='mpich=3.3.2'
    [mpich43]='mpich=4.3'
    [mpich5]='mpich=5.0'
    [mvapich]='mvapich=4.1'
    [impi]='impi_rt=2021.17'
    [ompi5]='openmpi=5.0'
    [h5py]='mpich=4.3 h5py=*=mpi_mpich_* mpi4py'
    [apps]='mpich=4.3 pymeep=*=mpi_mpich_* petsc4py'
    [libfabric2]='libfabric=2'
    [ompi5py]='openmpi=5.0 mpi4py'
    [julia]='julia'
    [torch]='pytorch-cpu numpy'
    [wandb]='wandb=0.25'
    [workflows]='python=3.12 aiida-core=2 submitit'
)

# conda_install NAME: installs it from conda-forge into build/mpis/NAME, once, and sets $mpi_prefix.
# If that fails, $mpi_missing has the reason.
conda_install() {
    local packages
    mpi_prefix=$build/mpis/$1
    read -ra packages <<<"${conda_packages[$1]}"
    [ ! -e "$mpi_prefix.installed" ] || return 0
    mpi_missing="micromamba is not installed"
    command -v micromamba >/dev/null || return
    mkdir -p "$build/mpis"
    (
        flock 9
        [ ! -e "$mpi_prefix.installed" ] || exit 0
        rm -rf "$mpi_prefix"
        timeout 900 micromamba create -y -q -p "$mpi_prefix" --override-channels -c conda-forge "${packages[@]}" \
            >"$mpi_prefix.log" 2>&1 9>&- && touch "$mpi_prefix.installed"
    ) 9>"$mpi_prefix.lock" && return
    mpi_missing="micromamba could not install it: $(tail -n 1 "$mpi_prefix.log")"
    return 1
}

# conda_mpi NAME: the same, but skips the test if the user who runs its programs cannot have NAME.
conda_mpi() {
    set -- "${1/standard/mpich5}"
    conda_install "$1" || skip "$1 is not tested: $mpi_missing"
    "${ordinary[@]}" test -r "$mpi_prefix/lib" || skip "$1 is not tested: only root can read $mpi_prefix"
}

# needs_front INTERFACE: sets $front to the front of `mpich` or `standard`, or skips the test.
needs_front() {
    front=$build/libexec/cairn/libcairn-front-$1.so
    [ -e "$front" ] || skip "this build has no front for $1"
}

# mpi_compile MPI OUTPUT ARGUMENT...: compiles and links a program with this machine's compilers, or
# gives the test up. The first source file decides on the language. The program finds its libraries
# without a variable.
#
# Intel MPI's package has no headers, so it gets those of MPICH 3.3, whose interface it shares. Only
# the Fortran modules of mpich, mpich43, mvapich and ompi5 are in the format of gfortran 8 to 14.
mpi_compile() {
    local mpi=$1 output=$2 argument compiler=gcc wrapper=mpicc libraries=(mpi) headers command
    shift 2
    for argument; do
        case $argument in
        *.c) break ;;
        *.cpp) compiler=g++ wrapper=mpicxx libraries=(mpicxx mpi) && break ;;
        *.[fF] | *.[fF]90) compiler=gfortran wrapper=mpif90 libraries=(mpifort mpi) && break ;;
        esac
    done
    [ "$compiler" != gfortran ] || set -- -fallow-argument-mismatch -J "$room" "$@"
    if [ "$mpi" = mpich ]; then
        command -v "$wrapper.mpich" >/dev/null || skip "Debian's MPICH is not installed"
        command=("$wrapper.mpich" "$@")
    else
        conda_mpi "${mpi/impi/mpich3}"
        headers=$mpi_prefix/include
        conda_mpi "$mpi"
        case $mpi:$compiler in
        standard:*) libraries=(mpi_abi) && set -- -DMPI_ABI "$@" ;;
        ompi5:g++) libraries=(mpi) ;;
        ompi5:gfortran) libraries=(mpi_usempif08 mpi_usempi_ignore_tkr mpi_mpifh mpi) ;;
        esac
        libraries=("${libraries[@]/#/$mpi_prefix/lib/lib}") # -L would also find conda's libgfortran
        command=("$compiler" "-I$headers" "-I$mpi_prefix/lib" "$@" "${libraries[@]/%/.so}" "-Wl,-rpath,$mpi_prefix/lib")
    fi
    run "${command[@]}" -o "$output"
    [ "$code" -eq 0 ] || give_up "$mpi: ${output##*/} cannot be built"
}

# mpi_launcher MPI: sets the array $mpiexec to the command that starts a program with that MPI
# alone.
mpi_launcher() {
    [ "$1" = mpich ] || conda_mpi "$1"
    case $1 in
    mpich) mpiexec=(mpiexec.mpich) ;;
    impi) mpiexec=(env -u FI_PROVIDER I_MPI_FABRICS=shm "I_MPI_ROOT=$mpi_prefix" "$mpi_prefix/bin/mpiexec") ;;
    ompi5) mpiexec=("$mpi_prefix/bin/mpiexec" --oversubscribe) ;;
    *) mpiexec=("$mpi_prefix/bin/mpiexec") ;;
    esac
}

# under_mpiexec MPI: as under_mpirun of ../transparent/kills.bash, with that MPI alone. The runs
# that follow put `cairn` before the same launcher.
under_mpiexec() {
    mpi_launcher "$1"
    typed_launcher=("${mpiexec[@]}")
    fresh_directories
    cp "$tools/preload_yielding.so" "$room/"
    start LD_PRELOAD="$room/preload_yielding.so" "${mpiexec[@]}" -n "$ranks" "${command[@]}"
    collect mpiexec
    expected=mpiexec
}
