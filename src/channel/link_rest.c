/* A process that has waited long sleeps. A sender that puts a frame into one of its lanes wakes it.
 *
 * The sender looks at the bell (bell.h) after the frame is there, without a fence, which each message
 * would pay for. So it can miss an owner that falls asleep at that moment, which then wakes up at its
 * timeout. */
#include "channel/link_parts.h"

static bool has_come(const cairn_link *link)
{
    for (uint32_t i = 0; i < link->near_top; i++) {
        if (link->rings[i].lane.lane != NULL && lane_look(&link->rings[i].lane) != NULL) {
            return true;
        }
    }
    return false;
}

void cairn_link_rest(cairn_link *link, long nanoseconds)
{
    cairn_bell *bell = link_bell(link);

    atomic_store(&bell->sleeps, 1);
    if (atomic_exchange(&bell->rung, 0) == 0 && !has_come(link)) {
        cairn_futex_sleep(&bell->sleeps, nanoseconds);
        (void)atomic_exchange(&bell->rung, 0); /* the caller looks at everything next */
    }
    atomic_store_explicit(&bell->sleeps, 0, memory_order_relaxed);
}

void cairn_link_rouse(cairn_link *link)
{
    cairn_bell_ring(link_bell(link));
}

bool cairn_link_has_transfers(const cairn_link *link)
{
    return link->crowded || link->transfers > 0;
}

bool cairn_link_may_rest(const cairn_link *link, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (i != link->self && (i >= link->near_top || link->rings[i].lane.lane == NULL)) {
            return false;
        }
    }
    return !cairn_link_has_transfers(link);
}
