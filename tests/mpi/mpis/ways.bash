# shellcheck shell=bash disable=SC2154 # the variables are those of the common.sh files
# The ways in which a process comes to its MPI. Each must lead to the front for that MPI.
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../transparent/common.sh"
# shellcheck source=tests/mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"

ways=$top/tests/mpi/mpis/ways
cd "$room" || exit 1
gcc -c -D_GNU_SOURCE "$ways/host.c" || give_up "host.c"
gcc host.o -ldl -o host
gcc -pg host.o -ldl -o host-pg # with its own __gmon_start__

# build_with MPI OUTPUT ARGUMENT...: as mpi_compile; `own` is the MPI that Cairn was built with.
build_with() {
    if [ "$1" != own ]; then
        mpi_compile "$@"
    elif [[ $* == *.F90* ]]; then
        mpif90 -fallow-argument-mismatch "${@:3}" -o "$2" 2>/dev/null || give_up "$2 cannot be built"
    else
        mpicc "${@:3}" -o "$2" || give_up "$2 cannot be built"
    fi
}

# libmpi_of PROGRAM: the path of its MPI library.
libmpi_of() {
    ldd "$1" | awk '$1 ~ /^libmpi(ch|_abi)?\.so/ { print $3 }'
}

# expect_ways MPI: one run, in which each rank starts the programs one after the other. With
# its monitoring, UCX starts a thread within dlopen, before the agent's constructor has run.
expect_ways() {
    local mpi=$1 shared=(-shared -fPIC) profiler=("-Wl,--no-as-needed" "$room/profiler.so") libmpi line
    echo "- $mpi"
    build_with "$mpi" linked "$ways/job.c"
    build_with "$mpi" bound "$ways/job.c" -fno-pie -no-pie -Wl,-z,now
    build_with "$mpi" sanitized "$ways/job.c" -fsanitize=address
    build_with "$mpi" module.so "$ways/job.c" "${shared[@]}"
    build_with "$mpi" early.so "$ways/job.c" "${shared[@]}" -DIN_CONSTRUCTOR -fno-plt
    gcc "$room/early.so" -o early
    build_with "$mpi" profiler.so "$ways/profiler.c" "${shared[@]}" -D_GNU_SOURCE
    build_with "$mpi" profiled "$ways/job.c" "${profiler[@]}"
    build_with "$mpi" profiled.so "$ways/job.c" "${shared[@]}" "${profiler[@]}"
    libmpi=$(libmpi_of linked)
    cat >ways.sh <<END
$room/linked linked
$room/bound bound
UCX_VFS_ENABLE=y ASAN_OPTIONS=detect_leaks=0 $room/sanitized sanitized
$room/early constructor
$room/host local $room/module.so module
$room/host local $room/early.so module-constructor
$room/host deep $room/module.so deepbind
$room/host-pg local $room/module.so gprof
$room/host MPI_ $libmpi lookup
$room/host PMPI_ $libmpi pmpi-lookup
$room/profiled linked-profiler
$room/host local $room/profiled.so module-profiler
LD_PRELOAD=$room/profiler.so $room/linked preloaded-profiler
END
    if [ "$mpi" != standard ]; then # it has no library for Fortran
        build_with "$mpi" fortran "$ways/job.F90"
        build_with "$mpi" fortran.so "$ways/job.F90" "${shared[@]}" -DMODULE
        echo "env -u LD_PRELOAD $room/fortran fortran" >>ways.sh
        echo "$room/host MPI_ $libmpi $room/fortran.so fortran-module" >>ways.sh
    fi
    fresh
    run_transparent -n 2 --interval off --restarts 0 -- sh -e "$room/ways.sh"
    expect_code 0 "$mpi"
    while read -r line; do
        [ "$(grep -cx "${line##* }: 2 ranks, sum 3" "$out")" -eq 2 ] || show=$out fail "$mpi: ${line##* }"
    done <ways.sh
    [ "$(grep -c 'the profiler has seen 2 calls' "$out")" -eq 6 ] || show=$out fail "$mpi: the profilers"
}

# expect_restores MPI: after expect_ways. The library is first loaded after a restore, and is then
# in an image, with whatever its constructors have opened. UCX finds a place for its socket.
expect_restores() {
    local gate kills=0
    fresh
    UCX_VFS_SOCK_PATH=$work/socket begin_transparent -n 2 --spares 2 --interval off -- \
        "$room/host" late "$room/module.so" restored
    for gate in unloaded loaded; do
        await_text "$out" "^$gate\$" 2
        take_snapshot
        kill_program 1 && await_recoveries $((++kills))
        : >"$work/$gate"
    done
    finish
    expect_code 0 "$1, restored"
    [ "$(grep -cx 'restored: 2 ranks, sum 3' "$out")" -eq 2 ] || show=$out fail "$1, restored"
}
