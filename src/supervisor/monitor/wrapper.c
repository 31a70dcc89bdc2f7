/* Scripts and tools around the ranks, with --survive and --spares. There mpirun's exit status says
 * nothing, and mpirun may never end. The job is done only when the wrapper of every process has
 * succeeded too, which mpirun reports rank by rank (launcher/learn.c). */
#include "supervisor/run.h"

/* NULL for a rank that was spawned later: reports name it in another way. */
static const cairn_run_rank_end *end_of(const cairn_run *run, const cairn_heartbeat *beat)
{
    const bool is_launched = beat->rank >= 0 && (uint32_t)beat->rank < cairn_run_ranks(run);

    return is_launched && beat->rank < CAIRN_RUN_REPORTED_MAX ? &run->launch.filter.ends[beat->rank] : NULL;
}

int32_t cairn_run_wrapper_pending(const cairn_run *run)
{
    const cairn_run_launch *launch = &run->launch;

    if (!cairn_run_outlives(&run->options) || run->options.srun) {
        return -1;
    }
    /* A user who sets mpirun's verbosity may have turned the reports off. */
    const bool reports = !cairn_run_is_chosen(run, run->dialect->tells_ends[0]);
    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];

        if (!launch->seen[i] || beat->exit != 0 || beat->phase != CAIRN_PHASE_FINISHED || beat->wrapper == 0) {
            continue;
        }
        const cairn_run_rank_end *end = reports ? end_of(run, beat) : NULL;
        if (end != NULL ? end->how == CAIRN_RUN_UNREPORTED
                        : cairn_heartbeat_is_near(beat) && !cairn_run_is_dead(beat->wrapper)) {
            return (int32_t)i;
        }
    }
    return -1;
}

int32_t cairn_run_wrapper_failed(const cairn_run *run, int *code)
{
    const cairn_run_launch *launch = &run->launch;

    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        const cairn_run_rank_end *end = launch->seen[i] && beat->exit == 0 ? end_of(run, beat) : NULL;

        /* Without a wrapper a signal has hit the process itself, after it had succeeded. */
        if (end != NULL && (end->how == CAIRN_RUN_EXITED || (end->how == CAIRN_RUN_KILLED && beat->wrapper != 0))) {
            *code = end->status > 0 ? end->status : CAIRN_EXIT_FAILURE;
            return (int32_t)i;
        }
    }
    return -1;
}
