#!/usr/bin/env bash
# What Cairn cannot do is said by name, and is not blamed on the program: GPUs, and the functions of
# MPI that it lacks.
in_memory=yes
# shellcheck source=tests/mpi/mpis/ways.bash
. "$(dirname "$0")/../../mpis/ways.bash"

# Cairn knows Python by the function that this program exports.
cat >ask.c <<'END'
#define _GNU_SOURCE
#include <dlfcn.h>
#include <mpi.h>
#include <stdio.h>
#include <string.h>
int MPIX_Query_cuda_support(void);
int Py_IsInitialized(void) { return 1; }
int main(int argc, char **argv)
{
    MPI_Comm workers;
    Dl_info answering;

    MPI_Init(&argc, &argv);
    dladdr((void *)MPIX_Query_cuda_support, &answering);
    printf("%s says %d\n", strrchr(answering.dli_fname, '/') + 1, MPIX_Query_cuda_support());
    if (argc > 1) {
        MPI_Comm_spawn("true", MPI_ARGV_NULL, 1, MPI_INFO_NULL, 0, MPI_COMM_SELF, &workers, MPI_ERRCODES_IGNORE);
    }
    return MPI_Finalize();
}
END
build_with own ask ask.c -rdynamic -fPIE -pie
{ cat ask && printf 'libcuda.so.1\0'; } >on_gpu && chmod +x on_gpu
asks='warning: the job asks for a GPU'

what="a job with a GPU hears once what is saved, and the front denies that it is CUDA-aware"
echo "- $what"
fresh
CUDA_VISIBLE_DEVICES=0,1 run_transparent -n 2 -- "$room/ask"
expect_code 0 "$what"
expect_count "$out" '^libcairn-front-.* says 0$' 2
expect_count "$err" "$asks \(CUDA_VISIBLE_DEVICES=0,1\), .* saved only while it has none open" 1

what="a lone command with a GPU does not hear that its script is saved"
fresh
CUDA_VISIBLE_DEVICES=0 run_transparent --script -- true
expect_code 0 "$what"
expect_count "$err" "$asks .* add --own-restart" 1

what="a GPU that the launcher's option gives to the ranks"
for option in "-x CUDA_VISIBLE_DEVICES=1" "-genv CUDA_VISIBLE_DEVICES 1"; do
    fresh # the warning comes before the launcher sees the option, which only one family accepts
    run_transparent -n 1 --restarts 0 --mpirun-args "$option" -- true
    expect_count "$err" "$asks \(CUDA_VISIBLE_DEVICES=1\)" 1
done

what="a hidden GPU is none"
fresh
CUDA_VISIBLE_DEVICES='' run_transparent -n 1 -- true
expect_code 0 "$what"
expect_no_text "$err" GPU "$what"

what="the host of a job's script may have none of its GPUs"
fresh
SLURM_GPUS=2 run_transparent -n 1 -- true
expect_count "$err" "$asks \(SLURM_GPUS=2\)" 1

what="with --no-native, a step that calls a missing function ends the run, and the cure is named"
echo "- $what"
fresh
ROCR_VISIBLE_DEVICES=0 run_transparent --script --no-native -- sh -c "mpiexec -n 1 $room/on_gpu spawn; echo continued"
expect_code 3 "$what"
expect_count "$err" "$asks \(ROCR_VISIBLE_DEVICES=0\), .* A command that has opened one begins again" 1
expect_count "$err" 'warning: on_gpu is built for a GPU' 1
expect_text "$err" 'Cairn does not have the function MPI_Comm_spawn\. .* python -m mpi4py\.futures' "$what"
expect_no_text "$err" 'own failure|MPI_Abort' "$what"
expect_text "$out" 'says 0$' "$what"
expect_no_text "$out" continued "$what"
