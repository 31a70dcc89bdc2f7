#include "command/supervisor/monitor/waits.h"

#include "command/diagnosis/inquiry.h"
#include "foundation/os/debug_log.h"

#include <math.h>
#include <stdlib.h>

#define TICK_SECONDS_MAX 1.0  /* a longer gap is a suspension or a recovery, and does not count */
#define ROUND_SECONDS    10.0 /* for the ranks to reply */
/* The pause between two inquiries is a share of the time for which the same number of ranks have
 * been stalled. */
#define PAUSE_SHARE       0.25
#define PAUSE_SECONDS_MIN 1.0
#define PAUSE_SECONDS_MAX 60.0
#define TIMEOUT_SHARE     0.1 /* of --wait-timeout, between two inquiries for its sake */

typedef struct known_wait {
    uint64_t serial;
    uint32_t incarnation;
    double since; /* it began before this time */
} known_wait;

/* All times are of `clock`. */
struct cairn_waits_watch {
    const cairn_evidence *evidence;
    cairn_requests *requests;
    double clock, ticked_at; /* the seconds for which the job has run, and when they were counted */
    double saving;           /* the part of them in which snapshots were written or read */
    uint32_t stalled;        /* ranks */
    double stalled_at;       /* when that number last changed */

    cairn_inquiry inquiry;
    bool is_asking;
    uint32_t previous_request;
    double asked_at, concluded_at;
    double working_when_asked;

    known_wait *waits; /* of each rank; their times leave out `saving` */
    cairn_deadlock found;
    bool is_announced, has_ended;
};

cairn_waits_watch *cairn_waits_watch_new(const cairn_evidence *evidence, cairn_requests *requests)
{
    const uint32_t count = evidence->ranks.count;
    cairn_waits_watch *const watch = calloc(1, sizeof *watch);

    if (watch == NULL) {
        return NULL;
    }
    watch->evidence = evidence;
    watch->requests = requests;
    watch->waits = calloc(count, sizeof *watch->waits);
    if (watch->waits == NULL || !cairn_inquiry_open(&watch->inquiry, requests->dir, evidence->plan->number, count)) {
        cairn_waits_watch_free(watch);
        return NULL;
    }
    return watch;
}

void cairn_waits_watch_free(cairn_waits_watch *watch)
{
    if (watch != NULL) {
        cairn_inquiry_close(&watch->inquiry);
        free(watch->waits);
        free(watch);
    }
}

static void follow_ranks(cairn_waits_watch *watch, double now)
{
    const beat_summary *const summary = &watch->evidence->ranks.summary;
    const double elapsed = fmin(now - watch->ticked_at, TICK_SECONDS_MAX);

    watch->ticked_at = now;
    watch->clock += elapsed;
    watch->saving += summary->transfer.kind != BEAT_NO_TRANSFER ? elapsed : 0;
    if (summary->blocked != watch->stalled) {
        watch->stalled = summary->blocked;
        watch->stalled_at = watch->clock;
    }
}

static bool is_inquiry_due(const cairn_waits_watch *watch)
{
    const cairn_run_options *const options = watch->evidence->plan->options;
    const double quiet = watch->clock - watch->concluded_at;
    const double pause = PAUSE_SHARE * (watch->concluded_at - watch->stalled_at);
    const bool has_paused = quiet >= fmin(fmax(pause, PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX);
    const bool are_all_stalled = watch->stalled >= watch->inquiry.count;

    /* A rank that waits is not seen as stalled if it still gets other messages, or has the code of
     * an earlier release. */
    const bool is_suspect = watch->stalled > 0 ? has_paused : quiet >= PAUSE_SECONDS_MAX;

    if (options->watch != NULL) {
        return is_suspect;
    }
    if (options->wait_timeout > 0 && is_suspect && quiet >= TIMEOUT_SHARE * options->wait_timeout) {
        return true;
    }
    /* A recovery in place may undo a deadlock. */
    return has_paused && (watch->is_announced ? !are_all_stalled : are_all_stalled);
}

static void ask(cairn_waits_watch *watch)
{
    watch->is_asking = true;
    watch->asked_at = watch->clock;
    watch->working_when_asked = watch->clock - watch->saving;
    watch->previous_request = watch->requests->sent.stacks;
    (void)cairn_requests_send(watch->requests, CAIRN_REQUEST_STACKS);
}

static cairn_verdict check_timeout(cairn_waits_watch *watch, const cairn_diagnosis *diagnosis)
{
    const double timeout = watch->evidence->plan->options->wait_timeout;

    for (uint32_t rank = 0; timeout > 0 && rank < diagnosis->count; rank++) {
        const cairn_blocked *const wait = &diagnosis->blocked[rank];
        known_wait *const known = &watch->waits[rank];

        if (wait->serial == 0) {
            continue;
        }
        if (wait->serial != known->serial || wait->incarnation != known->incarnation) {
            *known = (known_wait){wait->serial, wait->incarnation, watch->clock - watch->saving};
        } else if (watch->working_when_asked - known->since > timeout) {
            cairn_deadlock_print_waits(diagnosis, watch->requests->console);
            return cairn_verdict_failed(CAIRN_EXIT_FAILURE,
                                        "rank %u has waited in %s for more than %g s (--wait-timeout)", rank,
                                        wait->waits.items[0].call, timeout);
        }
    }
    return CAIRN_VERDICT(NONE);
}

static cairn_verdict conclude(cairn_waits_watch *watch)
{
    const cairn_launch_plan *const plan = watch->evidence->plan;
    cairn_inquiry *const inquiry = &watch->inquiry;
    const cairn_diagnosis diagnosis = cairn_inquiry_conclude(inquiry);
    /* The other ranks get the time of one more inquiry to reach their waits, for the report. */
    const bool is_settled = inquiry->stuck_count == inquiry->count || watch->found.stuck_count > 0;

    CAIRN_DEBUG(DEBUG_LAUNCH, "%u ranks are stalled, and %u are deadlocked", watch->stalled, inquiry->stuck_count);
    watch->is_asking = false;
    watch->concluded_at = watch->clock;
    watch->found = (cairn_deadlock){.count = inquiry->count,
                                    .waits.blocked = inquiry->latest,
                                    .stuck = inquiry->stuck,
                                    .stuck_count = inquiry->stuck_count,
                                    .cycle = inquiry->cycle,
                                    .cycle_length = diagnosis.cycle_length};
    if (inquiry->stuck_count == 0 && watch->is_announced) {
        watch->is_announced = false;
        cairn_deadlock_withdraw(plan);
    } else if (inquiry->stuck_count > 0 && is_settled && plan->options->watch != NULL) {
        cairn_verdict verdict = {.outcome = CAIRN_OUTCOME_FAILED, .exit_status = CAIRN_EXIT_DEADLOCK};

        watch->has_ended = true;
        cairn_deadlock_describe(&watch->found, verdict.text, sizeof verdict.text);
        return verdict;
    } else if (inquiry->stuck_count > 0 && is_settled && !watch->is_announced) {
        watch->is_announced = true;
        cairn_deadlock_announce(&watch->found, plan, watch->evidence->ranks.newest_snapshot, watch->requests->console);
    }
    return check_timeout(watch, &diagnosis);
}

cairn_verdict cairn_waits_check(cairn_waits_watch *watch, double now)
{
    follow_ranks(watch, now);
    if (!watch->is_asking) {
        if (is_inquiry_due(watch)) {
            cairn_inquiry_begin(&watch->inquiry);
            ask(watch);
        }
        return CAIRN_VERDICT(NONE);
    }
    if (cairn_inquiry_collect(&watch->inquiry, watch->previous_request) > 0 &&
        watch->clock - watch->asked_at < ROUND_SECONDS) {
        return CAIRN_VERDICT(NONE);
    }
    if (!watch->inquiry.is_confirming && cairn_inquiry_confirm(&watch->inquiry)) {
        ask(watch);
        return CAIRN_VERDICT(NONE);
    }
    cairn_verdict verdict = conclude(watch);

    /* A step's files are not durable when it is ended from outside, so its script must not go on. */
    verdict.is_own = verdict.outcome != CAIRN_OUTCOME_NONE && !watch->evidence->plan->options->kind.is_step;
    return verdict;
}

const cairn_deadlock *cairn_waits_deadlock(const cairn_waits_watch *watch)
{
    return watch->has_ended ? &watch->found : NULL;
}
