/* The end of a transaction of two-phase commit whose coordinator is dead.
 *
 * The stand-in reads the coordinator's log. COMMIT is there: all are told so. It is not: the
 * transaction was aborted, since nobody writes there any more.
 *
 * Without the log the participants are asked (Bernstein, Hadzilacos, Goodman, "Concurrency control
 * and recovery in database systems", 1987, section 7.4: cooperative termination):
 *
 *   one has committed                     the others commit
 *   one has not voted                     it refuses to from now on, and the others abort
 *   all are prepared                      blocked: the coordinator may have decided either way
 *
 * Asking does no harm while the coordinator lives, reading its log would. So what is left of a refusal
 * may only be forgotten by who has read the log: until then a late PREPARE must meet it. */
#include "extras/tables/replication/txn/standin.h"

#include <string.h>

static void tell(cm_standin *s, cm_standin_orders *orders)
{
    cm_set left = s->writers & ~s->done;

    if (left == 0) {
        orders->end = true;
        orders->forget = s->certain ? s->writers : 0;
    } else if (s->outcome == CM_COMMIT_ALL) {
        orders->commit = left;
    } else {
        orders->abort = left;
    }
}

static void on_told(cm_standin *s, cm_set from, cm_state state, cm_standin_orders *orders)
{
    if (state == CM_IN_DOUBT) {
        s->prepared |= from;
        orders->blocked = s->outcome == CM_OPEN && s->prepared == s->writers;
        return;
    }
    s->done |= from;
    if (s->outcome == CM_OPEN) {
        s->outcome = state == CM_COMMITTED ? CM_COMMIT_ALL : CM_ABORT_ALL;
        tell(s, orders);
    }
}

void cm_standin_step(cm_standin *s, const cm_standin_event *event, cm_standin_orders *orders)
{
    memset(orders, 0, sizeof *orders);
    switch (event->kind) {
    case CM_STAND_IN:
        orders->read_log = true;
        break;
    case CM_LOG_READ:
        if (s->outcome == CM_OPEN) {
            s->outcome = event->outcome;
            s->certain = event->outcome != CM_OPEN;
        }
        if (s->outcome == CM_OPEN) {
            orders->ask = s->writers;
        } else {
            tell(s, orders);
        }
        break;
    case CM_TOLD:
        on_told(s, (cm_set)1 << event->from, event->state, orders);
        break;
    case CM_FOLLOWED:
        s->done |= (cm_set)1 << event->from;
        if (s->outcome != CM_OPEN && (s->writers & ~s->done) == 0) {
            tell(s, orders);
        }
        break;
    case CM_ASK_AGAIN: /* who was prepared may have been told in the meantime */
        if (s->outcome == CM_OPEN) {
            s->prepared = 0;
            orders->read_log = true;
        } else {
            tell(s, orders);
        }
        break;
    }
}
