/* Ricart and Agrawala, "An Optimal Algorithm for Mutual Exclusion in Computer Networks" (1981).
 *
 * A reply is a permission. Who wants to enter, too, and has asked earlier, keeps it until it has
 * left. So there is no queue and no release. Messages may overtake each other. Replies have a number
 * here, which they have not in the paper: so whoever heard of a request by a third process asks
 * later than that, too. The paper's names:
 *
 *   asked    Our_Sequence_Number, and Requesting_Critical_Section if it is not 0
 *   clock    Highest_Sequence_Number
 *   missing  Outstanding_Reply_Count
 *   waits    Reply_Deferred
 *
 *   R1  only who has asked keeps replies back, and waits for some
 *   R2  what it keeps back is a request that comes after its own */
#include "extras/tables/exclusion/exclusion.h"

#include <stddef.h>

static uint32_t ask(cairn_exclusion *x, cairn_exclusion_message *out)
{
    x->asked = ++x->clock;
    x->missing = x->count - 1;
    return cairn_exclusion_tell_all(x, EXCLUSION_REQUEST, x->asked, out);
}

static uint32_t hear(cairn_exclusion *x, const cairn_exclusion_message *m, cairn_exclusion_message *out)
{
    x->clock = m->clock > x->clock ? m->clock : x->clock;
    if (m->word == EXCLUSION_REPLY) {
        x->missing--;
        return 0;
    }
    if (x->asked != 0 && cairn_exclusion_before(x->asked, x->self, m->clock, m->peer)) {
        x->waits[m->peer] = m->clock;
        return 0;
    }
    out[0] = (cairn_exclusion_message){m->peer, EXCLUSION_REPLY, x->clock};
    return 1;
}

static bool may_enter(const cairn_exclusion *x)
{
    return x->asked != 0 && x->missing == 0;
}

static uint32_t leave(cairn_exclusion *x, cairn_exclusion_message *out)
{
    uint32_t sent = 0;

    x->asked = 0;
    for (uint32_t i = 0; i < x->count; i++) {
        if (x->waits[i] != 0) {
            x->waits[i] = 0;
            out[sent++] = (cairn_exclusion_message){i, EXCLUSION_REPLY, x->clock};
        }
    }
    return sent;
}

static bool check(const cairn_exclusion *x, const char **broken)
{
    *broken =
        x->missing >= x->count || (x->asked == 0 && x->missing != 0) ? "R1: it waits for replies to nothing" : NULL;
    for (uint32_t i = 0; i < x->count && *broken == NULL; i++) {
        if (x->waits[i] != 0 && x->asked == 0) {
            *broken = "R1: it keeps a reply back, and has not asked";
        } else if (x->waits[i] != 0 && !cairn_exclusion_before(x->asked, x->self, x->waits[i], i)) {
            *broken = "R2: it keeps back an earlier request";
        }
    }
    return *broken == NULL;
}

const cairn_exclusion_algorithm cairn_ricart_agrawala = {
    .name = "ricart-agrawala",
    .words = 2,
    .in_order = false,
    .ask = ask,
    .hear = hear,
    .may_enter = may_enter,
    .leave = leave,
    .check = check,
};
