/* The calls of Cairn for writer.f90 and writer.cpp, which are about their languages' streams. */
#include <cairn/mpi.h>
#include <unistd.h>

#define STEP_MICROSECONDS 2000

int protect_step(cairn_process *process, uint64_t *step);
int pass_step(cairn_process *process, uint64_t step, uint64_t steps);

int protect_step(cairn_process *process, uint64_t *step)
{
    const cairn_status status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, step, NULL);

    return (int)(status == CAIRN_OK ? cairn_restore(process, NULL) : status);
}

int pass_step(cairn_process *process, uint64_t step, uint64_t steps)
{
    cairn_progress(process, step, steps);
    (void)usleep(STEP_MICROSECONDS);
    return (int)cairn_safepoint(process, step);
}
