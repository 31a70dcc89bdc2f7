/* Paxos Commit: Gray and Lamport (2006), section 4. There is no log of a coordinator that all depend
 * on. The vote of each participant is the value of an instance of consensus, and the outcome follows
 * from these values: commit, if all are PREPARED or READ.
 *
 * A participant proposes its own vote, in the first ballot of its instance. "If the leader [...] does
 * not learn an outcome" of one in time, it proposes ABORTED there, in a higher ballot; consensus then
 * says whether the vote had come before. Anybody may become leader at any moment and do that for all
 * instances. Two leaders do no harm: they learn the same values.
 *
 * The instances are src/protocols/paxos/single.c in the simulator, and keys that are created once
 * in a job's replicated store. Invariants: L1 to L3 of coordinator.c; L2 only without a new leader,
 * who may find the vote of a reader first. */
#include "extras/tables/replication/txn/commit.h"

#include <string.h>

/* Ask for the votes that are missing, writers first; a new leader gets all instances to end. All are
 * chosen: commit. */
static void proceed(cm_leader *c, cm_orders *orders)
{
    cm_set writers = c->writers & ~c->voted, readers = c->readers & ~c->voted;

    if ((writers | readers) == 0) {
        cm_decide(c, CM_COMMIT_ALL, orders);
    } else if (c->taken_over) {
        orders->propose = writers | readers;
    } else if (writers != 0) {
        orders->prepare = writers & ~c->volunteers;
    } else {
        orders->check = readers;
    }
}

/* A value was chosen, and that is final. ABORTED may have been proposed by a leader: the participant
 * may hold locks all the same, and has to be told. */
static void on_chosen(cm_leader *c, cm_set from, cm_vote vote, cm_orders *orders)
{
    cm_set alike = (from & c->writers) != 0 ? c->writers : c->readers;

    if (c->outcome != CM_OPEN) {
        return;
    }
    if (vote == CM_ABORTED) {
        cm_decide(c, CM_ABORT_ALL, orders);
        return;
    }
    c->voted |= from;
    if ((alike & ~c->voted) == 0) {
        proceed(c, orders);
    }
}

void cm_paxos_step(cm_leader *c, const cm_event *event, cm_orders *orders)
{
    memset(orders, 0, sizeof *orders);
    switch (event->kind) {
    case CM_BEGIN:
        proceed(c, orders);
        break;
    case CM_VOTED:
        on_chosen(c, (cm_set)1 << event->from, event->vote, orders);
        break;
    case CM_DONE:
        c->done |= (cm_set)1 << event->from;
        cm_tell(c, orders);
        orders->commit = orders->abort = 0;
        break;
    case CM_GIVE_UP:
        c->taken_over = true; /* from now on as a new leader */
        proceed(c, orders);
        break;
    case CM_AGAIN:
        c->volunteers = 0;
        if (c->outcome != CM_OPEN) {
            cm_tell(c, orders);
        } else {
            proceed(c, orders);
        }
        break;
    case CM_LOGGED: /* there is no log */
        break;
    }
}
