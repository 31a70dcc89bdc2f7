/* Rank 0 reports what keeps snapshots from being taken: once, however many ranks and attempts meet
 * it. A lasting obstacle is reported at once. A temporary one is reported if it stays, and so is
 * any that comes after an earlier report, since a program may open a socket in every step.
 * `cairn status` shows each obstacle for as long as it lasts.
 *
 * Rank 0 also marks the journal, so that a rollback does not take back what the job finishes
 * meanwhile (journal/unsaved.h). An obstacle gets that mark if the looks have confirmed it, if
 * attempts have failed for a while, or if it defeats the last snapshot of a stop. Snapshots that
 * fail twice in a row, as on a full disk, get it too. The next commit removes the mark. So does the
 * end of an obstacle that has cost no snapshot. */
#include "transparent/companion/look.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/os/detour.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/provisional.h"
#include "transparent/companion/native.h"
#include "transparent/journal/unsaved.h"

#include <inttypes.h>
#include <string.h>

#define TEMPORARY_SECONDS 10.0

static uint64_t newest_snapshot(const companion *c)
{
    cairn_snapshot_stats stats;

    cairn_snapshot_get_stats(c->process, &stats);
    return stats.last;
}

static void publish(const companion *c, uint32_t rank, const char *cause)
{
    char text[WARNING_BYTES] = "";

    if (cause != NULL && c->is_script) {
        (void)snprintf(text, sizeof text, "a command cannot be saved: %s", cause);
    } else if (cause != NULL) {
        (void)snprintf(text, sizeof text, "rank %u cannot be saved: %s", rank, cause);
    }
    cairn_obstacle_write(c->process->dir, c->process->launch, text);
    (void)cairn_news_ring(c->process->dir);
}

/* A write that has failed is repeated at the next attempt. */
static void mark_journal(companion *c, uint64_t newest)
{
    if (!c->obstacles.is_marked) {
        c->obstacles.is_marked = cairn_journal_mark_unsaved(c->journal, newest);
    }
}

static void unmark_journal(companion *c)
{
    if (c->obstacles.is_marked) {
        cairn_journal_unmark_unsaved(c->journal);
    }
    c->obstacles.is_marked = false;
    c->obstacles.has_cost_snapshot = false;
}

static void note_commit(companion *c, uint64_t newest)
{
    obstacle_log *const log = &c->obstacles;

    if (log->since <= 0 || newest <= log->attempt) {
        return;
    }
    publish(c, 0, NULL);
    unmark_journal(c);
    if (log->is_reported) {
        cairn_notify(CAIRN_NOTE, "snapshots are taken again: snapshot %" PRIu64 " is committed", newest);
    }
    log->attempt = 0;
    log->since = 0;
    log->is_reported = false;
    log->is_reported_as_lasting = false;
}

void obstacles_review(companion *c)
{
    const uint64_t newest = newest_snapshot(c);

    cairn_enter(c->process);
    note_commit(c, newest);
    cairn_exit_call(c->process);
}

obstacle_kind obstacles_kind_of(const cairn_error *obstacle)
{
    if (obstacle->status == CAIRN_OK) {
        return OBSTACLE_NONE;
    }
    return cairn_obstacle_prevents_stop(obstacle->text) ? OBSTACLE_FIRM : OBSTACLE_IDLE;
}

static void report_for_script(const cairn_refusal *found)
{
    cairn_notify(
        CAIRN_WARNING,
        "a command cannot be saved: %s. If the job is interrupted while such a command runs, %s" CAIRN_OBSTACLE_ADVICE,
        found->cause.text,
        found->newest > 0 ? "it returns to its last snapshot before it, with its files and its log, and "
                            "repeats what came after. The work before that is kept"
                          : "it starts from the beginning, since it has no snapshot yet");
}

/* The user needs to know whether the rest of the job is safe. The script of a provisional step has
 * not been saved. */
static void report_for_step(const companion *c, const cairn_refusal *found)
{
    char then[64] = "begins again";

    if (found->newest > 0) {
        (void)snprintf(then, sizeof then, "returns to its snapshot %" PRIu64, found->newest);
    }
    cairn_notify(CAIRN_WARNING,
                 "rank %u cannot be saved: %s. If the job is interrupted while that lasts, this step %s, with its "
                 "files as they were then%s" CAIRN_OBSTACLE_ADVICE,
                 found->rank, found->cause.text, then,
                 cairn_provisional_attempt(c->process->dir) == 0 ? ". The work before it is kept" : "");
}

static void report_for_program(const companion *c, const cairn_refusal *found)
{
    char who[32] = "a command";
    char then[64] = "starts from the beginning";

    if (!c->is_script) {
        (void)snprintf(who, sizeof who, "rank %u", found->rank);
    }
    if (found->newest > 0) {
        (void)snprintf(then, sizeof then, "resumes from snapshot %" PRIu64, found->newest);
    }
    cairn_notify(CAIRN_WARNING,
                 "%s cannot be saved: %s. While that lasts, the program runs on without snapshots; after a "
                 "failure it %s" CAIRN_OBSTACLE_ADVICE,
                 who, found->cause.text, then);
}

/* Only the first command of a script is named, and one that keeps its own MPI has had a warning. */
static void report(const companion *c, const cairn_refusal *found)
{
    if (native_is_on() || cairn_detour_check(NULL)) { /* the supervisor has warned */
        return;
    }
    if (c->is_step) {
        report_for_step(c, found);
    } else if (!c->is_script) {
        report_for_program(c, found);
    } else if (!c->obstacles.was_ever_reported && !native_is_for_commands(c)) {
        report_for_script(found);
    }
}

/* The job has asked for a hold, so that gets a warning only if it puts off a snapshot for long. */
static bool is_hold(const char *cause)
{
    return strstr(cause, CAIRN_OBSTACLE_HELD) != NULL;
}

/* A connection that a stop would close must not hide an obstacle that prevents a stop too. */
static void add_idle(companion *c, const cairn_refusal *found)
{
    obstacle_log *const log = &c->obstacles;

    if (log->found_by[OBSTACLE_FIRM] > 0) {
        return;
    }
    publish(c, found->rank, found->cause.text);
    if (!log->has_reported_idle) {
        report_for_program(c, found);
        log->has_reported_idle = log->is_reported = true;
    }
}

static void note_failed_attempt(companion *c, const cairn_refusal *found, double seconds)
{
    obstacle_log *const log = &c->obstacles;
    const bool is_temporary = found->cause.status == CAIRN_E_AGAIN || found->cause.status == CAIRN_E_BUSY;
    const bool defeats_stop = found->is_last && !is_temporary;

    if (!is_hold(found->cause.text) && (log->is_marked || defeats_stop || seconds > TEMPORARY_SECONDS)) {
        mark_journal(c, found->newest);
        log->has_cost_snapshot = true;
    }
}

void obstacles_add(void *context, const cairn_refusal *found)
{
    companion *const c = context;
    obstacle_log *const log = &c->obstacles;
    const bool is_lasting = found->cause.status != CAIRN_E_AGAIN && !is_hold(found->cause.text);
    const double now = cairn_monotonic();

    note_commit(c, found->newest);
    if (found->attempt < found->newest || c->has_own_restart) {
        return;
    }
    log->since = log->since > 0 ? log->since : now;
    log->attempt = found->attempt;
    note_failed_attempt(c, found, now - log->since);
    if (obstacles_kind_of(&found->cause) == OBSTACLE_IDLE) {
        if (is_lasting || now - log->since > TEMPORARY_SECONDS) {
            add_idle(c, found);
        }
        return;
    }
    if (is_lasting || now - log->since > TEMPORARY_SECONDS) {
        publish(c, found->rank, found->cause.text);
    }
    if (log->is_reported_as_lasting || (log->is_reported && !is_lasting)) {
        return;
    }
    if ((is_lasting && (!log->was_ever_reported || found->is_last)) || now - log->since > TEMPORARY_SECONDS) {
        report(c, found);
        log->is_reported = true;
        log->is_reported_as_lasting = is_lasting;
        log->was_ever_reported = log->was_ever_reported || is_lasting;
    }
}

/* Each failure has had a message with its cause. */
void obstacles_add_failure(void *context, uint64_t attempt, uint64_t newest)
{
    companion *const c = context;
    obstacle_log *const log = &c->obstacles;

    note_commit(c, newest);
    log->since = log->since > 0 ? log->since : cairn_monotonic();
    log->attempt = attempt;
    log->has_cost_snapshot = true;
    mark_journal(c, newest);
    if (!log->is_reported) {
        cairn_notify(CAIRN_WARNING, "snapshots keep failing. Until one succeeds, a failure ends the run if a rollback "
                                    "would take back a file that the job has finished" CAIRN_OBSTACLE_ADVICE);
        log->is_reported = true;
    }
}

static void add_found(companion *c, uint32_t rank, const char *cause, uint64_t newest)
{
    obstacle_log *const log = &c->obstacles;
    cairn_refusal found = {.rank = rank, .newest = newest};

    (void)cairn_fail(&found.cause, CAIRN_E_STATE, "%s", cause);
    note_commit(c, newest);
    log->since = log->since > 0 ? log->since : cairn_monotonic();
    log->attempt = log->attempt > newest ? log->attempt : newest;
    if (!is_hold(cause)) {
        mark_journal(c, newest);
    }
    if (obstacles_kind_of(&found.cause) == OBSTACLE_IDLE) {
        add_idle(c, &found);
        return;
    }
    publish(c, rank, cause);
    if (!log->is_reported_as_lasting && !is_hold(cause)) {
        report(c, &found);
        log->is_reported = log->is_reported_as_lasting = log->was_ever_reported = true;
    }
}

static obstacle_kind gravest_found(const obstacle_log *log)
{
    if (log->found_by[OBSTACLE_FIRM] > 0) {
        return OBSTACLE_FIRM;
    }
    return log->found_by[OBSTACLE_IDLE] > 0 ? OBSTACLE_IDLE : OBSTACLE_NONE;
}

/* The first rank with the gravest kind speaks for all. */
void obstacles_note_look(companion *c, uint32_t rank, obstacle_kind before, obstacle_kind now, const char *cause)
{
    obstacle_log *const log = &c->obstacles;
    const uint64_t newest = newest_snapshot(c);

    cairn_enter(c->process);
    const obstacle_kind shown = gravest_found(log);

    log->found_by[before] -= before != OBSTACLE_NONE;
    log->found_by[now] += now != OBSTACLE_NONE;
    if (now == OBSTACLE_IDLE) {
        (void)snprintf(log->idle, sizeof log->idle, "%s", cause);
        log->idle_rank = rank;
    }
    const obstacle_kind gravest = gravest_found(log);

    if (gravest == OBSTACLE_NONE && !log->has_cost_snapshot) {
        unmark_journal(c);
    }
    if (gravest == OBSTACLE_NONE) {
        publish(c, 0, NULL);
    } else if (gravest != shown && gravest == OBSTACLE_IDLE) {
        add_found(c, log->idle_rank, log->idle, newest);
    } else if (gravest != shown) {
        add_found(c, rank, cause, newest);
    }
    cairn_exit_call(c->process);
}

void obstacles_withdraw(companion *c)
{
    cairn_enter(c->process);
    memset(c->obstacles.found_by, 0, sizeof c->obstacles.found_by);
    unmark_journal(c);
    publish(c, 0, NULL);
    cairn_exit_call(c->process);
}

/* ---------------------------------------------------------------- warnings */

/* Call it under the mutex, if there is a warning. */
static companion_warning remove_oldest(companion *c)
{
    const companion_warning oldest = c->warnings[0];

    memmove(c->warnings, c->warnings + 1, --c->warning_count * sizeof oldest);
    return oldest;
}

void obstacles_warn(companion *c, cairn_notify_level level, const char *text)
{
    bool is_kept = false;

    (void)pthread_mutex_lock(&c->warning_mutex);
    for (size_t i = 0; i < c->warning_count; i++) {
        is_kept = is_kept || strncmp(c->warnings[i].text, text, WARNING_BYTES - 1) == 0;
    }
    if (!is_kept && c->warning_count == WARNINGS_KEPT) {
        const companion_warning oldest = remove_oldest(c);

        cairn_notify(oldest.level, "%s", oldest.text);
    }
    if (!is_kept) {
        c->warnings[c->warning_count].level = level;
        (void)snprintf(c->warnings[c->warning_count++].text, WARNING_BYTES, "%s", text);
    }
    (void)pthread_mutex_unlock(&c->warning_mutex);
}

bool obstacles_take_warning(companion *c, companion_warning *oldest)
{
    (void)pthread_mutex_lock(&c->warning_mutex);
    const bool exists = c->warning_count > 0;
    if (exists) {
        *oldest = remove_oldest(c);
    }
    (void)pthread_mutex_unlock(&c->warning_mutex);
    return exists;
}

void obstacles_flush_warning(companion *c)
{
    companion_warning warning;

    while (obstacles_take_warning(c, &warning)) {
        cairn_notify(warning.level, "%s", warning.text);
    }
}

void obstacles_add_warning(companion *c, const companion_warning *warning)
{
    obstacle_log *const log = &c->obstacles;
    const uint64_t newest = newest_snapshot(c);
    const uint64_t digest = cairn_digest_of(warning->text, strlen(warning->text)).low;

    log->printed_count = newest == log->warned_at ? log->printed_count : 0;
    log->warned_at = newest;
    for (size_t i = 0; i < log->printed_count && i < CAIRN_COUNT_OF(log->printed); i++) {
        if (log->printed[i] == digest) {
            return;
        }
    }
    log->printed[log->printed_count++ % CAIRN_COUNT_OF(log->printed)] = digest;
    cairn_notify(warning->level, "%s", warning->text);
}
