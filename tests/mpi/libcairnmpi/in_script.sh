#!/usr/bin/env bash
# timeout: 180
# In a job script, programs with libcairn or libcairnmpi get the MPI of process images. They print
# what they print without Cairn. mpi/run/ways.sh kills and stops such programs.
as_caller=yes in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

# as_plain LINE: the script with this line prints the same under Cairn, where no step runs natively.
as_plain() {
    what=${1//$build\//}
    echo "- $what"
    write_job <<<"$1"
    fresh
    run "${as_user[@]}" "$job"
    expect_code 0 "$what: plain"
    sort "$out" >"$room/plain"
    fresh
    run_cairn --no-native -- "$job"
    expect_code 0 "$what"
    sort "$out" | diff - "$room/plain" >"$room/difference" || show=$room/difference fail "$what: another output"
    expect_no_text "$err" 'warning' "$what"
}

as_plain "mpirun --oversubscribe -n 4 $tools/layer_calls"
as_plain "mpirun --oversubscribe -n 3 $tools/layer_threads 5"
as_plain "mpirun --oversubscribe -n 2 $tools/layer_requests"
mkdir "$room/data"
printf '%b\0\0\0' '\012' '\013' '\014' '\015' '\016' '\017' >"$room/data/input"
as_plain "mpirun --oversubscribe -n 3 $tools/layer_semantics $room/data"
for way in 1 3; do # mpif.h and mpi_f08, whose libraries call PMPI_*
    mpif90 -fallow-argument-mismatch -DWAY=$way -J "$room" "$top/tests/mpi/libcairnmpi/fortran.F90" \
        -o "$room/fortran-$way" -L"$build/src" -Wl,-rpath,"$build/src",--no-as-needed -lcairnmpi 2>/dev/null ||
        give_up "compiling Fortran"
    as_plain "mpirun --oversubscribe -n 4 $room/fortran-$way"
done
as_plain "mpirun --oversubscribe -n 3 $jobs/bank --accounts 20 --transfers 500"
mpicc -x c - -o "$room/leaving" -I"$top/include" -L"$build/src" -Wl,-rpath,"$build/src" -lcairnmpi <<'END' ||
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdio.h>
int main(int argc, char **argv)
{
    int level;

    MPI_Init_thread(&argc, &argv, MPI_THREAD_FUNNELED, &level);
    printf("rank %u of %u, level %d\n", cairn_id(cairn_mpi_process()), cairn_count(cairn_mpi_process()), level);
    return cairn_leave(cairn_mpi_process(), CAIRN_OK, NULL) || cairn_mpi_process() != NULL;
}
END
    give_up "compiling C"
as_plain "mpirun --oversubscribe -n 2 $room/leaving"
as_plain "$tools/layer_extend 20"
as_plain "mpirun --oversubscribe -n 2 $tools/layer_extend 20"

# A resumed image would keep the end of the allocation in which it was made.
what="the end of the allocation"
write_job <<<"SLURM_JOB_END_TIME=1 mpirun --oversubscribe -n 2 $tools/layer_extend 20"
fresh
run_cairn -- "$job"
expect_code 0 "$what"
sort "$out" | cmp -s - "$room/plain" || show=$out fail "$what: the program has stopped early"

# These get their own MPI, although Cairn sees them only when they start.
for launcher in '' 'mpirun --oversubscribe -n 2 nice'; do
    what="its own DIR${launcher:+, behind a wrapper}"
    echo "- $what"
    write_job <<<"CAIRN_DIR=own CAIRN_FINAL_SNAPSHOT=1 $launcher $tools/layer_extend 20"
    fresh
    run_cairn -- "$job"
    expect_code 0 "$what"
    expect_text "$err" 'takes its own snapshots' "$what"
    run "$cairn" show "$work/own"
    expect_text "$out" 'mpi.messages' "$what"
done
report
