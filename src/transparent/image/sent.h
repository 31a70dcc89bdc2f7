/* The record of the signals that a tree sends to itself. A death by such a signal is no failure. */
#ifndef CAIRN_IMAGE_SENT_H
#define CAIRN_IMAGE_SENT_H

#include "transparent/image/control.h"
#include "transparent/image/grants.h"
#include "transparent/image/system_call.h"

/* `target` is the argument of kill, with the sender's negated group in place of 0. */
static inline void cairn_sent_note(cairn_tree_control *control, int32_t sender, int32_t target, int signal)
{
    if (signal <= 0 || signal >= NSIG) {
        return;
    }
    if (!cairn_ring_has(&control->senders, sender, signal)) {
        cairn_ring_add(&control->senders, sender, signal);
    }
    if (target <= 0 && target > -CAIRN_ID_LIMIT) {
        cairn_ring_add(&control->sent_to_groups, target != -1 ? -target : 0, signal);
    }
    if ((target != sender || !cairn_signal_is_crash(signal)) && target > -CAIRN_ID_LIMIT && target < CAIRN_ID_LIMIT) {
        control->sent[target < 0 ? -target : target] |= cairn_sent_bit(signal);
    }
}

/* A kill that the journal does not stop. It is for an agent, which keeps the record itself, and for
 * the keeper, which outlives the journal. Returns 0 or a negated errno. */
static inline long cairn_kill_directly(int32_t target, int signal)
{
    return CAIRN_SYSTEM_CALL(SYS_kill, target, cairn_marked(CAIRN_MARK_AGENT, signal));
}

#endif
