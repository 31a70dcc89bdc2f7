/* What the leaders of both protocols share: telling an outcome that is decided. */
#include "extras/tables/replication/txn/commit.h"

#include <stddef.h>

void cm_tell(cm_leader *c, cm_orders *orders)
{
    cm_set left = c->writers & ~c->done;

    if (c->outcome == CM_OPEN || c->ended) {
        return;
    }
    if (left == 0) {
        c->ended = true;
        orders->end = true;
        /* Of an abort only those can have a record who refused to vote. */
        orders->forget = c->outcome == CM_COMMIT_ALL ? c->writers : c->writers & ~c->voted;
    } else if (c->outcome == CM_COMMIT_ALL) {
        orders->commit = left;
    } else {
        orders->abort = left;
    }
}

void cm_decide(cm_leader *c, cm_outcome outcome, cm_orders *orders)
{
    c->outcome = outcome;
    orders->answer = true;
    cm_tell(c, orders);
}

bool cm_leader_check(const cm_leader *c, const char **broken)
{
    *broken = NULL;
    if ((c->outcome == CM_COMMIT_ALL || c->logging) && ((c->writers | c->readers) & ~c->voted) != 0) {
        *broken = "L1: decided to commit without all votes";
    } else if (!c->taken_over && (c->voted & c->readers) != 0 && (c->writers & ~c->voted) != 0) {
        *broken = "L2: a reader has voted before all writers";
    } else if (c->ended && (c->outcome == CM_OPEN || (c->writers & ~c->done) != 0)) {
        *broken = "L3: ended before all writers have done it";
    }
    return *broken == NULL;
}

/* 1 to 2 ms before the second try, and then up to twice as long each time, 256 ms at most. */
uint64_t cm_pause(uint32_t attempt, uint64_t random)
{
    uint64_t most = UINT64_C(1000) << (attempt < 8 ? attempt : 8);

    return 1000 + random % most;
}
