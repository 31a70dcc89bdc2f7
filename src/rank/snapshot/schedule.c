/* When snapshots are due, and what follows when an attempt has ended. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "rank/membership/launch_history.h"
#include "rank/snapshot/requests/requested.h"

#include <inttypes.h>
#include <math.h>

#define FAILED_PAUSE_SECONDS 1.0  /* doubled with every further failure, up to 64 s */
#define RETRY_PAUSE_SECONDS  0.05 /* after a temporary refusal; doubled with each further one */
#define HELD_RETRIES_MAX     4    /* the count stays here while a stop waits for a hold */
#define RETRIES_MAX          8    /* then it counts as a lasting one, after 13 s */

double cairn_snapshot_period(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    return own->pace.is_automatic ? own->pace.facts.cost + own->pace.choice.seconds : own->interval;
}

/* When the first snapshot would be due at the earliest, from the begin of the job; < 0: never. */
static double first_due(const cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    double first = own->interval;

    for (int i = CAIRN_LEVEL_LOCAL; i < CAIRN_LEVELS; i++) {
        double seconds = own->level.interval[i];

        first = own->level.on && seconds >= 0.0 && (first < 0.0 || seconds < first) ? seconds : first;
    }
    return first;
}

void cairn_miss_restore(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    double first;

    if (__builtin_expect(own->restored_once || own->restore_missed || p->self != COORDINATOR || p->dir[0] == '\0', 1)) {
        return;
    }
    first = first_due(p);
    if (first >= 0.0 && cairn_monotonic() - p->started >= first) {
        own->restore_missed = true;
        cairn_notify(CAIRN_WARNING,
                     "no snapshots are taken, and a restart would start from the beginning: this job has not "
                     "called cairn_restore");
    }
}

static refusal refusal_of(const cairn_process *p, uint64_t attempt)
{
    return p->checkpoint->refused.attempt == attempt ? p->checkpoint->refused : (refusal){0};
}

/* Each attempt stops the other ranks' programs, so the pause is at least as long as it took. A lost
 * copy cannot recur, and the job has gone without a snapshot for long enough. */
static void schedule_retry(cairn_process *p, uint64_t attempt, double now)
{
    checkpoint *own = p->checkpoint;
    const double pause = RETRY_PAUSE_SECONDS * (double)(1U << own->retries++);
    const double took = refusal_of(p, attempt).kind == REFUSAL_LOST_COPY ? 0.0 : now - own->attempt_began;

    own->not_before = now + (took > pause ? took : pause);
    CAIRN_DEBUG(DEBUG_SNAPSHOT, "snapshot %" PRIu64 " is tried again in %.2f s: retry %u of %d", attempt,
                own->not_before - now, (unsigned)own->retries, RETRIES_MAX);
    own->level.wanted = cairn_level_of(p, attempt);
    own->retry_due = true;
    own->stop_begun = false;
}

static void note_lasting_refusal(cairn_process *p, refusal refused)
{
    checkpoint *own = p->checkpoint;
    char lost[64] = "nothing was saved";

    if (!own->stop_begun || own->recorded_at < own->stop_requested_at || own->stopping.must_save) {
        return;
    }
    if (own->stats.last != 0) {
        (void)snprintf(lost, sizeof lost, "the work since snapshot %" PRIu64 " is lost", own->stats.last);
    }
    (void)snprintf(own->why_unsaved, sizeof own->why_unsaved, "the program of rank %" PRIu32 " cannot be saved; %s",
                   refused.rank, lost);
}

static void print_partial(const char *which, const gather_totals *totals)
{
    cairn_notify(CAIRN_NOTE, "%s: ranks waited up to %.3g s while it was written", which, totals->blocked);
}

/* However short the interval is, the job computes for at least as long as it has waited. */
static void note_partial(cairn_process *p, uint64_t attempt, double now)
{
    checkpoint *own = p->checkpoint;
    char which[80];

    own->not_before = now + own->parts.totals.blocked;
    own->copying.partial = own->parts.totals;
    if (own->copying.partial_count++ == 0 && !own->copying.is_off && !own->stop_begun &&
        !cairn_config_is_set(CONFIG_QUIET)) {
        (void)snprintf(which, sizeof which, "snapshot %" PRIu64 " had no memory for a whole copy", attempt);
        print_partial(which, &own->copying.partial);
    }
}

/* An attempt that another rank has begun is known here from its recording on. */
static double next_in_dir(cairn_process *p, bool is_committed, double now)
{
    const checkpoint *own = p->checkpoint;

    if (!own->pace.is_automatic) {
        return own->attempt_began + own->interval;
    }
    return is_committed ? cairn_pace_next(p, now)
                        : cairn_pace_retry(p, now, now - fmax(own->attempt_began, own->recorded_at));
}

static void tell_of_failures(const checkpoint *own, uint64_t attempt)
{
    if (own->captured != NULL && own->captured->hooks->keeps_failing != NULL) {
        own->captured->hooks->keeps_failing(own->captured->context, attempt, own->stats.last);
    }
}

void cairn_snapshot_ended(cairn_process *p, bool committed, bool failed, uint64_t attempt)
{
    checkpoint *own = p->checkpoint;
    double now = cairn_monotonic();
    bool shared = cairn_level_of(p, attempt) == CAIRN_LEVEL_SHARED;

    if (p->self != COORDINATOR) {
        return;
    }
    const refusal refused = refusal_of(p, attempt);

    cairn_levels_note_number(p, cl_latest(own->core));
    if (refused.kind == REFUSAL_HELD && own->stop_requested && !own->stopping.must_save &&
        own->retries > HELD_RETRIES_MAX) {
        own->retries = HELD_RETRIES_MAX;
    }
    if (refused.kind != REFUSAL_NONE && refused.kind != REFUSAL_LASTING && own->retries < RETRIES_MAX) {
        schedule_retry(p, attempt, now);
        return;
    }
    own->retries = 0;
    own->retry_due = false;
    if (refused.kind != REFUSAL_NONE) {
        note_lasting_refusal(p, refused);
        cairn_requested_refused(p, attempt, refused.rank);
    }
    cairn_requested_ended(p, attempt, shared, committed, failed);
    own->next_snapshot = shared ? next_in_dir(p, committed, now) : own->next_snapshot;
    if (refused.kind == REFUSAL_HELD && shared) { /* the hold may end long before the next interval does */
        own->next_snapshot = fmin(own->next_snapshot, now + CAIRN_INTERVAL_SHORTEST);
    }
    cairn_levels_ended(p, attempt);
    own->failures = failed ? own->failures + 1 : 0;
    if (own->failures > 1 && shared && refused.kind == REFUSAL_NONE) {
        tell_of_failures(own, attempt);
    }
    if (failed && !shared && own->interval >= 0.0 && refused.kind == REFUSAL_NONE) {
        cairn_notify(CAIRN_NOTE, "snapshot %llu was not %s: the next one will be written to DIR",
                     (unsigned long long)attempt,
                     cairn_level_of(p, attempt) == CAIRN_LEVEL_LOCAL ? "written on the hosts" : "kept in memory");
        own->next_snapshot = now;
    }
    if (failed) {
        double pause = FAILED_PAUSE_SECONDS * (double)(1u << (own->failures > 7 ? 6 : own->failures - 1));

        CAIRN_DEBUG(DEBUG_SNAPSHOT, "no snapshot begins for %g s; failures in a row: %u", pause,
                    (unsigned)own->failures);
        own->not_before = now + pause;
    }
    if (!committed) {
        own->stop_begun = false; /* a last snapshot is tried again */
        return;
    }
    if (own->parts.totals.lent_bytes > 0) {
        note_partial(p, attempt, now);
    }
    if (!shared) {
        return;
    }
    if (own->stop_begun && own->recorded_at >= own->stop_requested_at) {
        cairn_launch_history_stopped(attempt);
        cairn_stop_all(p);
    }
    cairn_commit_prune(p);
}

void cairn_schedule_begin(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    own->can_snapshot = p->consensus != NULL;
    own->attempt_began = cairn_monotonic();
    cairn_pace_begin(p);
    own->next_snapshot = next_in_dir(p, true, own->attempt_began);
    if (p->self == COORDINATOR && !own->can_snapshot) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "this launch takes no snapshots: it has no consensus log");
    } else if (p->self == COORDINATOR && cairn_snapshot_period(p) >= 0.0) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "the next snapshot in DIR is due in %.6g s",
                    own->next_snapshot - own->attempt_began);
    }
    cairn_levels_begin(p, own->attempt_began);
    cairn_flush_begin(p, own->attempt_began);
    /* A recovery has more to tell (recovery/announce.c), and captured state is yet to be restored. */
    if (p->incarnation == p->launch && !cairn_captured_is_loading(p)) {
        cairn_launch_history_began((beat_start){.snapshot = own->stats.last});
    }
}

/* ---------------------------------------------------------------- for the job */

void cairn_snapshot_get_stats(const cairn_process *p, cairn_snapshot_stats *out)
{
    cairn_process *mine = (cairn_process *)(uintptr_t)p;

    cairn_enter(mine);
    *out = p->checkpoint->stats;
    cairn_exit_call(mine);
}

static void print_traffic(const cairn_process *p, const snapshot_traffic *t)
{
    cairn_notify(CAIRN_NOTE,
                 "rank %" PRIu32 ": snapshot %" PRIu64 ": markers %" PRIu32 " sent, %" PRIu32
                 " received; other messages %" PRIu32 " sent, %" PRIu32 " received",
                 p->self, t->attempt, t->sent.markers, t->received.markers, t->sent.others, t->received.others);
}

void cairn_checkpoint_say_stats(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    char cost[160] = "";

    if (own->last_traffic.attempt != 0 && cairn_config_flag(CONFIG_STATS)) {
        print_traffic(p, &own->last_traffic);
    }
    if (p->self != COORDINATOR || p->dir[0] == '\0' || cairn_config_is_set(CONFIG_QUIET) ||
        (p->layer != NULL && own->stats.attempts == 0)) { /* an MPI program that names no state */
        return;
    }
    /* A script's figures would be taken for those of its steps. */
    if (own->pace.is_automatic && own->stats.committed > 0 && own->pace.measured > 0.0 &&
        !cairn_config_is_set(CONFIG_SCRIPT_COMMAND)) {
        (void)snprintf(cost, sizeof cost, "; one takes %.3g s, so the interval is %.0f s", own->pace.measured,
                       own->pace.choice.seconds);
    }
    cairn_notify(CAIRN_NOTE, "snapshots: %llu attempt%s, %llu committed, %llu abandoned%s",
                 (unsigned long long)own->stats.attempts, cairn_plural(own->stats.attempts),
                 (unsigned long long)own->stats.committed, (unsigned long long)own->stats.abandoned, cost);
    if (own->copying.partial_count > 0) {
        (void)snprintf(cost, sizeof cost, "snapshots without a whole copy: %" PRIu64 "; the last one",
                       own->copying.partial_count);
        print_partial(cost, &own->copying.partial);
    }
}

/* ---------------------------------------------------------------- begin */

cairn_status cairn_schedule_start(cairn_process *p, cairn_error *error)
{
    checkpoint *own = p->checkpoint;
    double keep = CAIRN_KEEP_DEFAULT;

    if (cairn_pace_start(p, error) != CAIRN_OK || cairn_config_read(CONFIG_KEEP, &keep, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    own->keep = (uint32_t)keep;
    return cairn_levels_start(p, error);
}
