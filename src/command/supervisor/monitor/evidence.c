#include "command/supervisor/monitor/evidence.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <sys/wait.h>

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

/* Returns NULL if the heartbeat names no rank of the launcher. */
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

/* ---------------------------------------------------------------- the debug log */

#define DEBUG_RANKS_MAX 16

static void debug_rank(const cairn_heartbeat *rank)
{
    static const char *const phases[] = {[CAIRN_PHASE_STARTING] = "starting",
                                         [CAIRN_PHASE_RUNNING] = "running",
                                         [CAIRN_PHASE_FINISHING] = "finishing",
                                         [CAIRN_PHASE_FINISHED] = "finished"};

    CAIRN_DEBUG(DEBUG_FAILURE,
                "rank %u (process %" PRId64 " on %s) was last %s, with snapshot %" PRIu64 ", %" PRIu64
                " messages sent, %u ranks known to be lost, and exit status %d (-1: none)",
                rank->process, rank->pid, rank->host, rank->phase <= CAIRN_PHASE_FINISHED ? phases[rank->phase] : "?",
                rank->attempt, rank->messages, rank->lost, rank->exit);
}

/* The rank that the launcher blames comes first, and then some that have not exited with 0. */
static void debug_failure(const cairn_evidence *evidence, const cairn_verdict *verdict)
{
    const cairn_report *const report = &evidence->report;
    const cairn_ranks *const ranks = &evidence->ranks;
    const uint32_t first = report->failed_rank >= 0 ? (uint32_t)report->failed_rank : 0;
    uint32_t shown = 0;

    CAIRN_DEBUG(DEBUG_FAILURE, "launch %u has failed: %s", evidence->plan->number, verdict->text);
    CAIRN_DEBUG(DEBUG_FAILURE,
                "the launcher blames rank %d (-1: none), with signal %d and exit status %d; lost daemons: %u%s%s%s%s",
                report->failed_rank, report->signal, report->exit_status, report->lost_daemon_count,
                report->start_failed ? "; the start has failed" : "",
                report->memory_kill ? "; the kernel has killed a process for memory" : "",
                report->host_lost ? "; it has lost the host " : "", report->host_lost ? report->lost_host : "");
    for (uint32_t i = 0; i < ranks->count && shown < DEBUG_RANKS_MAX; i++) {
        const cairn_heartbeat *const rank = &ranks->of[(first + i) % ranks->count];

        if (!cairn_rank_has_joined(rank)) {
            CAIRN_DEBUG(DEBUG_FAILURE, "rank %u has never joined the job", (first + i) % ranks->count);
            shown++;
        } else if (rank->exit != 0) {
            debug_rank(rank);
            shown++;
        }
    }
}

void cairn_evidence_debug(const cairn_evidence *evidence, const cairn_verdict *verdict)
{
    static const char *const outcomes[] = {[CAIRN_OUTCOME_NONE] = "open",
                                           [CAIRN_OUTCOME_LINGERING] = "open",
                                           [CAIRN_OUTCOME_DONE] = "done",
                                           [CAIRN_OUTCOME_STOPPED] = "stopped",
                                           [CAIRN_OUTCOME_FAILED] = "failed for good",
                                           [CAIRN_OUTCOME_ENDED] = "ended by a rank",
                                           [CAIRN_OUTCOME_RESTART] = "failed, and a restart may help"};
    const int status = evidence->wait_status;

    CAIRN_DEBUG(DEBUG_LAUNCH,
                "the launcher has ended with %s %d after %.3f s; of %u ranks %u have joined and %u finished; the "
                "newest snapshot is %" PRIu64,
                WIFSIGNALED(status) ? "signal" : "exit status",
                WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status), cairn_monotonic() - evidence->started,
                evidence->ranks.count, evidence->ranks.joined,
                cairn_ranks_in_phases(&evidence->ranks, CAIRN_PHASE_FINISHED, CAIRN_PHASE_FINISHED),
                evidence->ranks.newest_snapshot);
    if (CAIRN_DEBUG_IS_ON(DEBUG_FAILURE) && verdict->outcome != CAIRN_OUTCOME_DONE &&
        verdict->outcome != CAIRN_OUTCOME_STOPPED) {
        debug_failure(evidence, verdict);
    }
    CAIRN_DEBUG(DEBUG_LAUNCH, "the verdict on launch %u is '%s'%s%s", evidence->plan->number,
                outcomes[verdict->outcome], verdict->text[0] != '\0' ? ": " : "", verdict->text);
}
