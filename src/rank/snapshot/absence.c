/* A rank that comes to no safe point keeps every snapshot from being committed. The rank itself is
 * the one that can tell, so it prints the warning, once.
 *
 * Either it needs a message that was sent after the cut, and abandons the attempt; or it needs
 * none, and the attempt waits for it without end. */
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "rank/snapshot/checkpoint_parts.h"

#include <inttypes.h>

#define ABANDONED_MAX      16   /* in a row, by a rank that does pass safe points */
#define FIRST_WAIT_SECONDS 2.0  /* for the first safe point, when a snapshot is due */
#define LATER_WAIT_SECONDS 10.0 /* for a later one, when others have recorded; at least an interval */

static void warn(cairn_process *p, const char *what)
{
    if (!p->checkpoint->absence.warned) {
        p->checkpoint->absence.warned = true;
        cairn_notify(CAIRN_WARNING,
                     "rank %" PRIu32 ": %s; the job is not protected until every rank calls cairn_safepoint in "
                     "every step, or is in cairn_serve",
                     p->self, what);
    }
}

void cairn_absence_abandoned(cairn_process *p, uint64_t attempt)
{
    absence *own = &p->checkpoint->absence;
    char what[200];

    own->abandoned++;
    CAIRN_DEBUG(DEBUG_SNAPSHOT, "this rank gives up snapshot %" PRIu64 ": it waits for a message from after the cut",
                attempt);
    if (!cl_seen(p->checkpoint->core) || (own->since_abandoned && p->step != CAIRN_NO_STEP)) {
        (void)snprintf(what, sizeof what, "snapshot %" PRIu64 " abandoned, since this rank passes no safe point",
                       attempt);
        warn(p, what);
    } else if (own->abandoned >= ABANDONED_MAX) {
        (void)snprintf(what, sizeof what,
                       "%" PRIu32 " snapshots in a row abandoned, since this rank needs a message before its safe "
                       "point that is sent after the sender's",
                       own->abandoned);
        warn(p, what);
    }
    own->since_abandoned = true;
}

/* Until the coordinator has come to a safe point it begins no attempt, and nobody records. */
static bool is_awaited(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    return own->can_snapshot && !cl_idle(own->core) && !own->at_safepoint &&
           ((cl_attempt(own->core) == 0 && !cl_seen(own->core)) || cl_get_standing(own->core) == CL_AWAITED);
}

void cairn_absence_drive(cairn_process *p, double now)
{
    checkpoint *own = p->checkpoint;
    double limit = own->interval > LATER_WAIT_SECONDS ? own->interval : LATER_WAIT_SECONDS;
    char what[100];

    /* The safe points of a job with captured state are not its user's matter. */
    if (own->absence.warned || own->captured != NULL || !is_awaited(p)) {
        own->absence.awaited_since = 0.0;
        return;
    }
    /* A snapshot that was restored shows that the program has safe points. */
    limit = cl_seen(own->core) || own->stats.last > 0 ? limit : FIRST_WAIT_SECONDS;
    if (own->absence.awaited_since <= 0.0) {
        own->absence.awaited_since = now;
    } else if (now - own->absence.awaited_since > limit) {
        (void)snprintf(what, sizeof what, "a snapshot has waited %g s for this rank to reach a safe point", limit);
        warn(p, what);
    }
}
