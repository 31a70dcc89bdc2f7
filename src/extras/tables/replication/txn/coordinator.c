/* Two-phase commit with presumed abort: the coordinator. Gray and Lamport (2006), section 3; Mohan,
 * Lindsay, Obermarck, "Transaction management in the R* distributed database management system"
 * (1986), section 3, for what is presumed.
 *
 *   phase 1   PREPARE to the writers. All have voted PREPARED: the readers are asked.
 *   phase 2   All have voted: COMMIT is forced to the log, and only then is anybody told.
 *
 * An abort is written nowhere: whoever asks about a transaction that the log does not name is told
 * that it was aborted. So the log may forget a commit only when all writers have done it.
 *
 * Invariants, verified by cm_leader_check:
 *   L1  A commit is decided only when all have voted.
 *   L2  Readers are asked only when all writers have voted, so that nothing has changed between what
 *       was read and the locks of what is written.
 *   L3  The end comes when all writers have done what was decided. */
#include "extras/tables/replication/txn/commit.h"

#include <string.h>

/* Ask for the votes that are missing, writers first. All are there: commit. */
static void proceed(cm_leader *c, cm_orders *orders)
{
    if ((c->writers & ~c->voted) != 0) {
        orders->prepare = c->writers & ~c->voted & ~c->volunteers;
        return;
    }
    orders->check = c->readers & ~c->voted;
    if (orders->check != 0) {
        return;
    }
    if (c->writers == 0) {
        cm_decide(c, CM_COMMIT_ALL, orders); /* nobody has to know */
    } else {
        c->logging = true;
        orders->log = true;
    }
}

static void on_vote(cm_leader *c, cm_set from, cm_vote vote, cm_orders *orders)
{
    cm_set alike = (from & c->writers) != 0 ? c->writers : c->readers;

    if (c->outcome != CM_OPEN || c->logging) {
        return;
    }
    if (vote == CM_ABORTED) {
        c->done |= from; /* it has kept nothing */
        cm_decide(c, CM_ABORT_ALL, orders);
        return;
    }
    c->voted |= from;
    if ((alike & ~c->voted) == 0) {
        proceed(c, orders);
    }
}

void cm_coordinator_step(cm_leader *c, const cm_event *event, cm_orders *orders)
{
    cm_set from = (cm_set)1 << event->from;

    memset(orders, 0, sizeof *orders);
    switch (event->kind) {
    case CM_BEGIN:
        proceed(c, orders);
        break;
    case CM_VOTED:
        on_vote(c, from, event->vote, orders);
        break;
    case CM_LOGGED:
        if (c->logging) {
            c->logging = false;
            cm_decide(c, CM_COMMIT_ALL, orders);
        }
        break;
    case CM_DONE:
        c->done |= from;
        cm_tell(c, orders);
        orders->commit = orders->abort = 0; /* they were told */
        break;
    case CM_GIVE_UP: /* COMMIT that is being written may be durable already */
        if (c->outcome == CM_OPEN && !c->logging) {
            cm_decide(c, CM_ABORT_ALL, orders);
        }
        break;
    case CM_AGAIN:
        c->volunteers = 0;
        if (c->outcome != CM_OPEN) {
            cm_tell(c, orders);
        } else if (!c->logging) {
            proceed(c, orders);
        }
        break;
    }
}
