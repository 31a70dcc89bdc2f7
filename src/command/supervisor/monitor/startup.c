#include "command/supervisor/monitor/startup.h"

#include "command/supervisor/monitor/processes.h"
#include "foundation/os/proc.h"

#include <math.h>
#include <stdlib.h>

/* Ticks for which a rank on this host may be missing: */
#define MISSES_SEEN    3   /* after it has been seen */
#define MISSES_SKIPPED 15  /* after a higher rank has been seen, since mpirun starts them in order */
#define MISSES_UNSEEN  150 /* otherwise; mpirun is slow on a busy machine */

#define HEARTBEAT_DELAY_SECONDS 3.0  /* for a first heartbeat to cross a network file system */
#define JOIN_SECONDS            60.0 /* for all ranks on several hosts to join */
#define JOIN_RANKS              64.0 /* each doubling of this number adds as much time again */
#define SURVEY_SECONDS          1.0
#define SURVEYS_TO_BELIEVE      3
#define LOCK_FAILURES_MAX       200 /* of each rank */

cairn_verdict cairn_startup_early_end(int32_t rank)
{
    return cairn_verdict_restart("rank %d ended before it had joined", rank);
}

void cairn_startup_free(cairn_startup_watch *watch)
{
    free(watch->pids);
    free(watch->misses);
}

/* Updates `pids` and `misses`. Returns false unless a rank on this host has loaded Cairn. */
static bool track_ranks(cairn_startup_watch *watch, const cairn_evidence *evidence, uint32_t count)
{
    pid_t *const found = calloc(count, sizeof *found);

    if (watch->pids == NULL && watch->misses == NULL) {
        watch->pids = calloc(count, sizeof *watch->pids);
        watch->misses = calloc(count, sizeof *watch->misses);
    }
    if (found == NULL || watch->pids == NULL || watch->misses == NULL) {
        free(found);
        return false;
    }
    const bool uses_cairn =
        cairn_processes_find_ranks(cairn_run_key_of(evidence->plan), evidence->launcher, found, count);
    for (uint32_t i = 0; i < count; i++) {
        if (found[i] != 0) {
            watch->pids[i] = found[i];
            watch->misses[i] = 0;
        } else if (watch->misses[i] < UINT8_MAX) {
            watch->misses[i]++;
        }
    }
    free(found);
    return uses_cairn;
}

/* A rank that ends during MPI_Init leaves no heartbeat, and while failures are tolerated mpirun
 * lets the others wait for it forever. Returns such a rank, or -1. Those of this host are looked up
 * in the process table; for the others there is only mpirun's report. */
static int32_t find_early_end(cairn_startup_watch *watch, const cairn_evidence *evidence, double now)
{
    const uint32_t count = cairn_plan_ranks(evidence->plan);
    const bool is_local = evidence->plan->traits->is_local;
    int32_t ended = evidence->report.first_abnormal_rank; /* it may have gone before the first check */

    if (ended >= 0 && watch->abnormal_end_at <= 0) {
        watch->abnormal_end_at = now;
    }
    if (now - watch->abnormal_end_at <= HEARTBEAT_DELAY_SECONDS) {
        ended = -1;
    }
    if (ended >= 0 && !is_local) {
        return ended;
    }
    if (!track_ranks(watch, evidence, count)) {
        return -1;
    }
    unsigned misses_if_unseen = MISSES_UNSEEN;
    for (uint32_t i = count; i-- > 0;) {
        /* A live process has no environment for a moment during exec. */
        if (watch->pids[i] != 0 ? watch->misses[i] >= MISSES_SEEN && cairn_proc_has_ended(watch->pids[i])
                                : is_local && watch->misses[i] >= misses_if_unseen) {
            ended = (int32_t)i;
        }
        misses_if_unseen = watch->pids[i] != 0 ? MISSES_SKIPPED : misses_if_unseen;
    }
    return ended;
}

static cairn_verdict check_joining(cairn_startup_watch *watch, const cairn_evidence *evidence, double now)
{
    const cairn_ranks *const ranks = &evidence->ranks;
    /* One heartbeat shows that MPI_Init has completed everywhere. */
    const int32_t ended = ranks->joined == 0 ? find_early_end(watch, evidence, now) : -1;

    if (ended >= 0) {
        return cairn_startup_early_end(ended);
    }
    const double timeout = JOIN_SECONDS * (1 + fmax(0, ceil(log2(ranks->count / JOIN_RANKS))));

    if (ranks->joined < ranks->count && !evidence->plan->traits->is_local && now - evidence->started > timeout) {
        for (uint32_t i = 0; i < ranks->count; i++) {
            if (!cairn_rank_has_joined(&ranks->of[i])) {
                return cairn_verdict_restart("rank %u has not joined within %g s", i, timeout);
            }
        }
    }
    return CAIRN_VERDICT(NONE);
}

/* Whether a script has started an MPI program without Cairn. */
static bool runs_mpi_alone(cairn_startup_watch *watch, const cairn_evidence *evidence, double now)
{
    if (now - fmax(watch->surveyed_at, evidence->started) >= SURVEY_SECONDS) {
        const cairn_survey survey = cairn_processes_survey(cairn_run_key_of(evidence->plan), evidence->launcher);

        watch->surveyed_at = now;
        watch->mpi_alone_seen = survey.any_with_mpi_alone ? watch->mpi_alone_seen + 1 : 0;
    }
    return watch->mpi_alone_seen >= SURVEYS_TO_BELIEVE;
}

cairn_verdict cairn_startup_check(cairn_startup_watch *watch, const cairn_evidence *evidence, double now)
{
    const cairn_launch_plan *const plan = evidence->plan;
    const bool is_stopping = evidence->shutdown->phase != CAIRN_SHUTDOWN_NONE;

    /* UCX tries for ever to register its first buffers. After a few failures, Open MPI may still
     * choose another transport. */
    if (!is_stopping && evidence->ranks.joined == 0 &&
        evidence->report.lock_failures > (uint64_t)LOCK_FAILURES_MAX * cairn_plan_ranks(plan)) {
        return cairn_verdict_failed(CAIRN_EXIT_USAGE, "the ranks cannot start with so little locked memory");
    }
    /* Its MPI_COMM_WORLD includes the spares, so it would compute another job's answer. */
    if (!is_stopping && plan->options->in_place && evidence->ranks.joined == 0 &&
        runs_mpi_alone(watch, evidence, now)) {
        return cairn_verdict_failed(
            CAIRN_EXIT_USAGE,
            "%s uses MPI without Cairn, and would use the spares as ranks: leave out --named-state and --resume-with",
            plan->program->name);
    }
    return cairn_run_tolerates_failures(plan->options) ? check_joining(watch, evidence, now) : CAIRN_VERDICT(NONE);
}
