#!/usr/bin/env bash
# An ordinary user unpacks the archive of `./dev package`, and protects a program of the system's
# own MPI. Nothing of the archive leaks into the program, and no setting into the carrier.
#
#   user.sh ARCHIVE [MPICC MPIRUN...]
in_memory=yes
. "$(dirname "$0")/../../common.sh"
archive=$(realpath "$1")
mpicc=${2:-mpicc}
mpirun=("${@:3}")
[ $# -gt 2 ] || mpirun=(mpirun --oversubscribe --mca pml ob1)

has_ordinary_user /bin/sh || exit 77
mkdir -m 777 "$room/home" && cd "$room/home" || exit
user=("${ordinary[@]}" env "HOME=$PWD")
"${user[@]}" tar -xzf - <"$archive" || give_up "the archive cannot be unpacked"
mv cairn-* moved
prefix=$PWD/moved gates=$PWD/gates
PATH=$prefix/bin:$PATH
run "$mpicc" -O1 "$top/tests/mpi/transparent/plain_steps.c" -o steps
[ "$code" -eq 0 ] || give_up "$mpicc does not work"
echo "$(cairn --version); $(ldd --version | head -n 1); $("${mpirun[0]}" --version | grep -m 1 '[0-9]')"

# start DIRECTORY COMMAND...: runs the program there, with all gates shut.
start() {
    "${user[@]}" mkdir -p "$1"
    begin "${user[@]}" env -C "$1" "${@:2}" "${mpirun[@]}" -n 3 "$PWD/steps" "$gates" 4
}

# The directory in /proc of the program's rank 1.
rank_1() {
    local process
    for process in /proc/[0-9]*; do
        [ "$process/exe" -ef steps ] && grep -qzE '^(OMPI_COMM_WORLD|PMI)_RANK=1$' "$process/environ" &&
            echo "$process" && return
    done
}

# observe NAME: writes the variables and mapped files of rank 1 to NAME.variables and NAME.files.
observe() {
    local process
    process=$(rank_1)
    tr '\0' '\n' <"$process/environ" | sort -u >"$1.variables"
    grep -o '/.*' "$process/maps" | sort -u >"$1.files"
}

echo "- undisturbed"
mkdir gates
start plain
reach 1 && observe plain
touch gates/{1..4} && finish
expect_code 0 "without Cairn"
cp "$out" expected

echo "- a rank is killed, and the run is stopped and resumed"
rm gates/*
# Its messages go through libfabric, as between hosts.
protected=(CAIRN_SHARED_MEMORY=0 cairn --spares 1 --interval 0.5 --grace "$patience" --dir "$PWD/run")
start protected "${protected[@]}"
reach 1 && observe protected
reach 2 && await "a snapshot" has_committed run
process=$(rank_1) && must_kill "${process#/proc/}"
await_text run/log/mpirun.log 'rank 1 recovered in place'
reach 3
"${user[@]}" cairn stop run >stopped 2>&1 || show=stopped fail "cairn stop"
finish
expect_code 85 "the stopped run"
touch gates/{1..4}
start protected "${protected[@]}"
finish
expect_code 0 "the resumed run"
expect_text run/log/mpirun.log 'restarted from snapshot' "the resumed run"
expect_no_text run/log/mpirun.log 'go through the companions' "libfabric"
cmp -s expected "$out" || show=$out fail "the output is not that of the undisturbed run"
diff -r plain protected || fail "the files are not those of the undisturbed run"

echo "- what the program got"
# What any Cairn sets (docs/reference/archive.md).
of_cairn='^(LD_PRELOAD|ASAN_OPTIONS|UCX_VFS_ENABLE|PMI_FD|OMPI_MCA_ess_singleton_isolated|_)=|=LD_PRELOAD_must_keep'
of_cairn+='|^CAIRN_SHARED_MEMORY=|^OMPI_(UNIVERSE_SIZE|COMM_WORLD_NODE_RANK)=|^(OLD)?PWD='
comm -13 plain.variables protected.variables | grep -Ev "$of_cairn" >leaked
[ ! -s leaked ] || show=leaked fail "the program has these variables only under Cairn"
expect_text protected.files "^$prefix/libexec/cairn/transparent/libcairn-front-" "the program's libraries"
[ "$(grep -E '/libmpi(ch)?\.so' plain.files)" = "$(grep -E '/libmpi(ch)?\.so' protected.files)" ] ||
    fail "the program has another MPI under Cairn"
fabric=$prefix/libexec/cairn/transparent/cairn-fabric
if /sbin/ldconfig -p | grep -q 'libfabric\.so\.1 '; then
    expect_text protected.files '/libfabric\.so' "the site's libfabric"
    expect_no_text protected.files "^$prefix/libexec/cairn/carrier/" "the program's libraries"
else
    expect_text protected.files "^$prefix/libexec/cairn/carrier/lib/libfabric" "the archive's libfabric"
fi

echo "- with the program's own MPI the spares would be ranks"
run "${user[@]}" cairn run -n 1 --spares 1 --resume-with 1 --dir refused -- ./steps gates 1
expect_code 2 "--spares with --resume-with"
expect_text "$err" '--spares does not work with steps' "--spares with --resume-with"

echo "- settings and libraries of another MPI"
mkdir other .openmpi
touch other/lib{mpi.so.40,pmix.so.2,hwloc.so.15,hdf5.so.310,xxhash.so.0,fabric.so.1}
echo 'allocator = absent' >.openmpi/mca-params.conf
other=("LD_LIBRARY_PATH=$PWD/other" {OPAL,PRTE,PMIX}_PREFIX=/other OPAL_LIBDIR=/other OMPI_MCA_pml=absent
    OMPI_MCA_coll=absent PRTE_MCA_odls=absent PMIX_MCA_gds=absent)
run "${user[@]}" "${other[@]}" cairn run -n 2 --dir heat -- heat --size 16 --steps 2
expect_code 0 "heat"
expect_text "$out" '^checksum' "heat"
run "${user[@]}" "${other[@]}" cairn scan "$prefix/share/cairn/data/flights"
expect_text "$out" '^113493$' "cairn scan without a launcher"
for mode in --script '--transparent -n 1'; do
    # shellcheck disable=SC2086 # several words
    run "${user[@]}" "${other[@]}" cairn run $mode --dir "env${mode%% *}" -- env
    expect_code 0 "$mode"
    for variable in "PATH=$PATH" "${other[@]}"; do
        [[ $mode != --script && $variable == P[RM]??_* ]] || grep -qxF "$variable" "$out" ||
            show=$out fail "$mode: the program lacks $variable"
    done
    expect_no_text "$out" '/carrier|^OMPI_HELD_|^OMPI_MCA_btl=' "$mode"
done
run "${user[@]}" "LD_LIBRARY_PATH=$PWD/other" LD_DEBUG=files "$fabric"
expect_code 0 "cairn-fabric without a usable libfabric of the site"
expect_text "$err" 'calling init: .*/carrier/lib/libfabric' "cairn-fabric"
report
