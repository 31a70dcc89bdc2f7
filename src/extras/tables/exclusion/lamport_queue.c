/* Lamport, "Time, Clocks, and the Ordering of Events in a Distributed System" (1978), the algorithm
 * for a resource that one process at a time may have. The comments have the numbers of its rules.
 *
 * Each process has at most one request in the queue. So the queue is an array by process, and its
 * first one is the least by "=>". Channels keep the order of messages.
 *
 *   Q1  its own request is in its queue from when it asks until it leaves
 *   Q2  no timestamp in the queue is later than the newest message of that process
 *   Q3  no message is from later than its own clock */
#include "extras/tables/exclusion/exclusion.h"

#include <stddef.h>

/* Rule 1: the request goes to all others, and into the own queue. */
static uint32_t ask(cairn_exclusion *x, cairn_exclusion_message *out)
{
    x->asked = x->waits[x->self] = ++x->clock;
    return cairn_exclusion_tell_all(x, EXCLUSION_REQUEST, x->asked, out);
}

static uint32_t hear(cairn_exclusion *x, const cairn_exclusion_message *m, cairn_exclusion_message *out)
{
    x->clock = (m->clock > x->clock ? m->clock : x->clock) + 1;
    x->heard[m->peer] = m->clock;
    if (m->word == EXCLUSION_REQUEST) { /* rule 2: into the queue, and acknowledged */
        x->waits[m->peer] = m->clock;
        out[0] = (cairn_exclusion_message){m->peer, EXCLUSION_REPLY, ++x->clock};
        return 1;
    }
    if (m->word == EXCLUSION_RELEASE) { /* rule 4 */
        x->waits[m->peer] = 0;
    }
    return 0;
}

/* Rule 5: (i) its request is before all others in the queue, and (ii) each other process has sent
 * something later, so that no earlier request can be on its way. */
static bool may_enter(const cairn_exclusion *x)
{
    for (uint32_t i = 0; i < x->count; i++) {
        bool behind = x->waits[i] == 0 || cairn_exclusion_before(x->asked, x->self, x->waits[i], i);

        if (i != x->self && (!behind || x->heard[i] <= x->asked)) {
            return false;
        }
    }
    return x->asked != 0;
}

/* Rule 3: out of the own queue, and all others are told. */
static uint32_t leave(cairn_exclusion *x, cairn_exclusion_message *out)
{
    x->asked = x->waits[x->self] = 0;
    return cairn_exclusion_tell_all(x, EXCLUSION_RELEASE, ++x->clock, out);
}

static bool check(const cairn_exclusion *x, const char **broken)
{
    *broken = x->waits[x->self] != x->asked ? "Q1: its own request is not in its queue" : NULL;
    for (uint32_t i = 0; i < x->count && *broken == NULL; i++) {
        if (i != x->self && x->waits[i] > x->heard[i]) {
            *broken = "Q2: a request is later than the newest message";
        } else if (x->heard[i] > x->clock || x->waits[i] > x->clock) {
            *broken = "Q3: the clock is behind a message";
        }
    }
    return *broken == NULL;
}

const cairn_exclusion_algorithm cairn_lamport_queue = {
    .name = "lamport",
    .words = 3,
    .in_order = true,
    .ask = ask,
    .hear = hear,
    .may_enter = may_enter,
    .leave = leave,
    .check = check,
};
