#include "command/supervisor/monitor/evidence.h"

#include "foundation/os/proc.h"

bool cairn_evidence_all_finishing(const cairn_evidence *evidence)
{
    return evidence->shutdown->phase == CAIRN_SHUTDOWN_NONE &&
           cairn_ranks_in_phases(&evidence->ranks, CAIRN_PHASE_FINISHING, CAIRN_PHASE_FINISHED) ==
               evidence->ranks.count;
}

int32_t cairn_evidence_finished_rank(const cairn_evidence *evidence)
{
    const cairn_ranks *const ranks = &evidence->ranks;
    int32_t found = -1;

    for (uint32_t i = 0; i < ranks->count; i++) {
        const bool has_finished = ranks->of[i].phase == CAIRN_PHASE_FINISHED;
        const bool has_failed = ranks->of[i].exit > 0;

        if (has_failed && !has_finished) {
            return -1;
        }
        if (has_finished && (found < 0 || (has_failed && ranks->of[found].exit <= 0))) {
            found = (int32_t)i;
        }
    }
    return found;
}

/* Returns NULL for a rank that was spawned later, which the launcher's reports name differently. */
static const cairn_rank_end *reported_end(const cairn_evidence *evidence, const cairn_heartbeat *rank)
{
    const cairn_report *const report = &evidence->report;

    return rank->rank >= 0 && (uint32_t)rank->rank < report->rank_count ? &report->ends[rank->rank] : NULL;
}

int32_t cairn_evidence_pending_wrapper(const cairn_evidence *evidence)
{
    const cairn_launch_plan *const plan = evidence->plan;

    for (uint32_t i = 0; cairn_run_tolerates_failures(plan->options) && i < evidence->ranks.count; i++) {
        const cairn_heartbeat *const rank = &evidence->ranks.of[i];
        const cairn_rank_end *const end = plan->traits->reports_rank_ends ? reported_end(evidence, rank) : NULL;

        if (rank->exit == 0 && rank->phase == CAIRN_PHASE_FINISHED && rank->wrapper != 0 &&
            (end != NULL ? end->how == CAIRN_END_UNREPORTED
                         : cairn_heartbeat_is_near(rank) && !cairn_proc_has_ended(rank->wrapper))) {
            return (int32_t)i;
        }
    }
    return -1;
}

int32_t cairn_evidence_failed_wrapper(const cairn_evidence *evidence, int *exit_status)
{
    for (uint32_t i = 0; i < evidence->ranks.count; i++) {
        const cairn_heartbeat *const rank = &evidence->ranks.of[i];
        const cairn_rank_end *const end = rank->exit == 0 ? reported_end(evidence, rank) : NULL;

        /* Without a wrapper, the signal has hit the rank itself after it had succeeded. */
        if (end != NULL && (end->how == CAIRN_END_FAILURE || (end->how == CAIRN_END_SIGNAL && rank->wrapper != 0))) {
            *exit_status = end->exit_status > 0 ? end->exit_status : CAIRN_EXIT_FAILURE;
            return (int32_t)i;
        }
    }
    return -1;
}

bool cairn_evidence_load_error(const cairn_evidence *evidence, char *text, size_t capacity)
{
    const cairn_program *const program = evidence->plan->program;

    if (!program->is_preloaded || evidence->report.load_error[0] == '\0' ||
        evidence->ranks.joined == evidence->ranks.count) {
        return false;
    }
    (void)snprintf(text, capacity, "some host cannot start %.60s with %.120s (%s)", cairn_path_base(program->name),
                   program->library, evidence->report.load_error);
    return true;
}
