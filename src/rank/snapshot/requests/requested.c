#include "rank/snapshot/requests/requested.h"

#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "rank/membership/launch_history.h"
#include "rank/membership/membership.h"

#include <inttypes.h>

#define REPEAT_SECONDS 1.0 /* after a recovery or an abandoned attempt */

/* Like the request file, this belongs to the launch. */
static struct {
    uint32_t served, replied; /* requests */
    uint64_t before;          /* the last attempt that had begun when the newest one was served */
    double next_try;
    bool is_due; /* the attempt that it was merged into does not count */
} state;

static CAIRN_PRINTF(5, 6) void reply(const cairn_process *p, uint32_t requests, cairn_reply_result result,
                                     uint64_t snapshot, const char *format, ...)
{
    cairn_snapshot_reply line = {.launch = p->launch, .requests = requests, .result = result, .snapshot = snapshot};
    char path[CAIRN_PATH_BYTES];
    cairn_error error;
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(line.text, sizeof line.text, format, arguments);
    va_end(arguments);
    CAIRN_DEBUG(DEBUG_SNAPSHOT, "the reply to request %" PRIu32 " is: %s", requests, line.text);
    state.replied = requests;
    (void)cairn_rundir_path(path, p->dir, RUNDIR_REPLY, NULL);
    const cairn_status status = cairn_snapshot_reply_write(path, &line, false, &error);
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) { /* an earlier `cairn run` has no such file */
        cairn_notify(CAIRN_NOTE, "cannot reply to the request for a snapshot: %s", error.text);
    }
    (void)cairn_news_ring(p->dir);
}

/* A replacement serves only the requests to which its predecessor has not replied. */
void cairn_requested_start(cairn_process *p)
{
    char path[CAIRN_PATH_BYTES];
    cairn_snapshot_reply last;

    (void)cairn_rundir_path(path, p->dir, RUNDIR_REPLY, NULL);
    if (cairn_snapshot_reply_read(path, &last) && last.launch == p->launch) {
        state.served = state.replied = last.requests;
    }
}

/* Returns NULL if a snapshot can be taken, now or after a recovery. */
static const char *obstacle(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    if (!own->restored_once && (own->restore_missed || p->step != CAIRN_NO_STEP)) {
        return "the job has not called cairn_restore";
    }
    return own->undecided ? "whether the previous snapshot is committed will be known after a restart" : NULL;
}

static bool must_repeat(const checkpoint *own, double now)
{
    return own->can_snapshot && !own->stop_requested && !own->retry_due && now >= own->not_before &&
           (state.is_due || (cl_attempt(own->core) == 0 && now >= state.next_try));
}

bool cairn_requested_is_due(cairn_process *p, uint32_t requests, double now)
{
    const checkpoint *own = p->checkpoint;

    if (requests > state.served && own->can_snapshot && !own->undecided) {
        state.served = requests;
        state.before = cl_latest(own->core);
    } else if (requests > state.replied && obstacle(p) != NULL) {
        reply(p, requests, CAIRN_REPLY_REFUSED, 0, "%s", obstacle(p));
        return false;
    } else if (requests <= state.replied || !must_repeat(own, now)) {
        return false;
    }
    state.is_due = false;
    state.next_try = now + REPEAT_SECONDS;
    return true;
}

void cairn_requested_ended(cairn_process *p, uint64_t attempt, bool is_shared, bool committed, bool failed)
{
    const beat_shortage shortage = cairn_launch_history_shortage();

    if (state.served <= state.replied) {
        return;
    }
    if (attempt <= state.before) {
        state.is_due = cl_latest(p->checkpoint->core) <= state.before;
    } else if (!is_shared) {
        state.is_due = true;
    } else if (committed) {
        reply(p, state.served, CAIRN_REPLY_COMMITTED, attempt, "committed");
        cairn_beat_publish(p); /* the supervisor passes the reply on only when it has recorded the commit */
    } else if (failed && shortage.number == attempt) {
        reply(p, state.served, CAIRN_REPLY_FAILED, attempt, "snapshot %" PRIu64 " could not be written: it %s", attempt,
              shortage.text);
    } else if (failed) {
        reply(p, state.served, CAIRN_REPLY_FAILED, attempt, "snapshot %" PRIu64 " could not be written", attempt);
    }
}

void cairn_requested_refused(cairn_process *p, uint64_t attempt, uint32_t rank)
{
    if (state.served > state.replied && attempt > state.before) {
        const char *const cause = p->checkpoint->refused.cause;

        reply(p, state.served, CAIRN_REPLY_REFUSED, attempt, "the program of rank %" PRIu32 " cannot be saved%s%s",
              rank, cause[0] != '\0' ? ": " : "", cause);
    }
}
