#!/usr/bin/env bash
# An MPI that Cairn cannot serve is refused by name, wherever it hides: without --transparent any
# but Cairn's own, and with it one that has no front. Companions get their own mpirun, and their
# failures are not the program's.
in_memory=yes
# shellcheck source=tests/mpi/mpis/ways.bash
. "$(dirname "$0")/../../mpis/ways.bash"

# stand_in NAME SYMBOL...: a library NAME.so that looks like an MPI, a program NAME that leaves a
# file if it runs, and the same as a module.
stand_in() {
    echo "static int on; int ${2}, ${3}, PMPI_Type_commit;
        int MPI_Init(void *c, void *v) { on = 1; return 0; } int PMPI_Init(void *c, void *v) { return 0; }
        int MPI_Initialized(int *flag) { *flag = on; return 0; }" |
        gcc -x c -shared -fPIC -o "lib$1.so" - || give_up "the stand-in"
    gcc run.c "$room/lib$1.so" -o "$1"
    gcc -shared -fPIC run.c "$room/lib$1.so" -o "$1.so"
}
echo 'int MPI_Init(void *, void *), creat(const char *, int);
    int main(void) { return MPI_Init(0, 0) || creat("ran", 0600) < 0; }' >run.c
stand_in sibling MPIR_Dup_fn PMPI_Aint_add
stand_in draft MPIR_Err_create_code PMPI_Aint_add
stand_in strange PMPI_Abi_get_fortran_booleans PMPI_Comm_c2f # as the libmpi of Open MPI 6

# refuses PATTERN ARGUMENT...
refuses() {
    fresh
    run "${as_user[@]}" "$cairn" run --named-state --dir "$dir" -n 2 "${@:2}"
    expect_code 2 "${*:2}"
    expect_text "$err" "^cairn: run: $1" "${*:2}"
    expect_no_text "$err" "own failure|; restart " "${*:2}"
    [ ! -e "$work/ran" ] || fail "${*:2}: the program has run"
}

# refuses_everywhere NAME REASON OPTION
refuses_everywhere() {
    echo "- $1, $3"
    refuses "$1 is linked with lib$1.so, $2" "$3" -- "$room/$1"
    refuses "$1 has loaded .*/lib$1.so, $2" "$3" -- sh -c "$room/$1 2>/dev/null; true"
    refuses "$1 has loaded .*/lib$1.so, $2" "$3" -- sh -c "$room/$1; sleep 1000"
    refuses "host has loaded .*/lib$1.so, $2" "$3" -- "$room/host" local "$room/$1.so"
    echo 'int work(void) { return 0; }' | gcc -x c -shared -fPIC - -o idle.so
    refuses "host has loaded .*/lib$1.so, $2" "$3" -- "$room/host" MPI_ "$room/lib$1.so" "$room/idle.so" lookup
}

refuses_everywhere sibling 'which is not the MPI that Cairn was built with: add --transparent' --restarts=1
refuses_everywhere draft 'which is an MPI with a draft of the standard ABI' --transparent
refuses 'strange is linked with libstrange.so, which is an MPI that Cairn does not know' \
    --transparent -- "$room/strange"
stand_in six ompi_mpiext_init 'PMPI_Abi_get_version, PMPI_Abi_get_fortran_booleans'
refuses 'six is linked with libsix.so, which is Open MPI 6' --transparent -- "$room/six"

echo "- two MPIs in one process"
build_with own own.so "$ways/job.c" -shared -fPIC
gcc -Wl,--no-as-needed "$room/own.so" "$room/libsibling.so" -o both
refuses 'both is linked with lib.*, and also lib.*: a process can use only one MPI' --transparent -- "$room/both"
refuses 'both has loaded .*, and also .*: a process can use only one MPI' --transparent -- sh -c "$room/both; true"

echo "- an MPI that is loaded but not started, and one in a job script's command"
echo 'int main(void) { return 0; }' | gcc -x c - -x none -Wl,--no-as-needed "$room/libdraft.so" -o tool
fresh
run_transparent -n 1 -- sh -c "$room/tool"
expect_code 0 "an MPI that is not started"
fresh
run_transparent --script -- sh -c "$room/draft"
expect_code 0 "a job script"
[ -e "$work/ran" ] || fail "a job script's command has not run"

echo "- Cairn's own MPI passes the guard, also in a module"
run "${as_user[@]}" "$cairn" run --named-state --dir "$dir.own" -n 1 -- "$room/host" local "$room/own.so"
expect_code 0 "Cairn's MPI in a module"

echo "- a program that has lost LD_PRELOAD"
echo '#include <unistd.h>
    #include <stdlib.h>
    int main(int n, char **a) { unsetenv("LD_PRELOAD"); return execv(a[1], a + 1); }' | gcc -x c -static - -o bare
for mpi in own mpich; do
    build_with "$mpi" job "$ways/job.c"
    refuses "MPI_Init has failed, because the program has bypassed Cairn's MPI library" \
        --transparent --interval off -- sh -c "$room/bare $room/job; true"
    expect_no_text "$out" ranks "$mpi without LD_PRELOAD"
    refuses "MPI_Init has failed, because the program has bypassed Cairn's MPI library" \
        --transparent --interval off -- sh -c "$room/bare $room/job 2>&1; true"
    fresh
    run_transparent --script --no-native -- sh -c "mpirun -n 2 $room/bare $room/job; touch ran"
    expect_code 2 "$mpi in a step"
    expect_text "$err" "^cairn: .*has bypassed Cairn's MPI library" "$mpi in a step"
    [ ! -e "$work/ran" ] || fail "$mpi in a step: the script has continued"
done

echo "- a function that the front does not know"
echo 'int MPI_Init(void *, void *), MPIX_Novelty(void);
    int main(void) { return MPI_Init(0, 0) || MPIX_Novelty(); }' >novel.c
echo 'int MPIR_Dup_fn, PMPI_Aint_add, PMPI_Type_commit;
    int MPI_Init(void) { return 1; } int PMPI_Init(void) { return 1; } int MPIX_Novelty(void) { return 0; }' |
    gcc -x c -shared -fPIC - -o libnovel.so
gcc novel.c "$room/libnovel.so" -o novel
fresh
run_transparent -n 1 -- "$room/novel"
expect_code 3 "an unknown function"
expect_text "$err" 'Cairn does not have MPIX_Novelty; such a call ends the job' "an unknown function"
expect_text "$err" '^cairn: run: rank 0: Cairn does not have the function MPIX_Novelty\. If' "an unknown function"
expect_no_text "$err" 'own failure|MPI_Abort' "an unknown function"

echo "- the standard ABI in this version and in a later one; its front says that it is not CUDA-aware"
printf '%s\n' 'int MPI_Init(void *, void *), MPI_Comm_size(long, int *), MPI_Finalize(void), size;
    int MPIX_Query_cuda_support(void), printf(const char *, ...);
    int main(void) { MPI_Init(0, 0); MPI_Comm_size(0x101, &size);
        printf("%d ranks, CUDA %d\n", size, MPIX_Query_cuda_support()); return MPI_Finalize(); }' >standard.c
for version in 1 2; do
    {
        printf 'int %s(void) { return 1; }\n' {,P}MPI_Init MPI_Comm_size MPI_Finalize MPIX_Query_cuda_support \
            PMPI_Type_commit PMPI_Abi_get_fortran_booleans
        echo "int PMPI_Abi_get_version(int *major, int *minor) { *major = $version; return *minor = 0; }"
    } | gcc -x c -shared -fPIC - -o "libabi$version.so"
    gcc standard.c "$room/libabi$version.so" -o "abi$version"
done
fresh
run_transparent -n 2 -- "$room/abi1"
expect_code 0 "the standard ABI"
show=$out expect_text "$out" '^2 ranks, CUDA 0$' "the standard ABI"
fresh
run_transparent -n 1 -- "$room/abi2"
expect_code 3 "a later standard ABI"
expect_text "$err" 'has version 2[.]0 of the standard ABI, and Cairn only version 1' "a later standard ABI"

echo "- an installation without the front"
mkdir -p partial/bin partial/libexec && cp "$cairn" partial/bin/ && cp -R "$build/libexec/cairn" partial/libexec/
rm partial/libexec/cairn/libcairn-front-mpich.so
absent="which is an MPI of MPICH's family: this Cairn has no libcairn-front-mpich.so"
cairn=$room/partial/bin/cairn refuses "job is linked with libmpich.*, $absent" --transparent -- "$room/job"
cairn=$room/partial/bin/cairn refuses "job has loaded .*, $absent" --transparent -- sh -c "$room/job; true"

echo "- another mpirun is first in PATH, and stays first for the program"
mkdir bin
printf '#!/bin/sh\necho "mpirun (Open MPI) 9.0.0"\n' >bin/mpirun && chmod +x bin/mpirun
fresh
PATH=$room/bin:$PATH run_transparent -n 1 -- sh -c 'command -v mpirun'
expect_code 0 "another mpirun"
show=$out expect_text "$out" "^$room/bin/mpirun\$" "another mpirun"

echo "- a companion that cannot start"
fresh
run_transparent -n 2 --mpirun-args '--mca pml none-such' -- true
expect_text "$err" "^cairn: run: .*Cairn's own process \(cairn-companion\)" "a companion's failure"
expect_no_text "$err" 'true ended|own failure' "a companion's failure"
report
