#include "command/supervisor/cores/idle.h"

static cairn_idle_action because(cairn_idle *idle, cairn_idle_action action, const char *why)
{
    idle->why = why;
    return action;
}

/* Resources that the batch system has once failed to free stay booked, so later steps do not wait
 * for it again. */
bool cairn_idle_note(cairn_idle *idle, uint64_t queued, double now)
{
    if (queued != idle->queued) {
        const double first = idle->asked == 0 ? CAIRN_IDLE_FIRST_SECONDS : 0;

        idle->queued = queued;
        idle->due = now + (queued == idle->asked ? CAIRN_IDLE_LAST_SECONDS : first);
    }
    return queued != 0 && now >= idle->due;
}

cairn_idle_action cairn_idle_decide(cairn_idle *idle, cairn_allocation_state state, double now)
{
    if (state == CAIRN_ALLOCATION_ENDED) {
        return because(idle, CAIRN_IDLE_GIVE_UP, "the allocation has ended");
    }
    if (state == CAIRN_ALLOCATION_HEADLESS) {
        return because(idle, CAIRN_IDLE_GIVE_UP, "the node of the batch script is lost");
    }
    if (idle->queued == 0 || now < idle->due) {
        return CAIRN_IDLE_WAIT;
    }
    if (state != CAIRN_ALLOCATION_SHRUNK) {
        idle->due = now + CAIRN_IDLE_LOOK_SECONDS;
        return CAIRN_IDLE_WAIT;
    }
    if (idle->queued == idle->asked) {
        return because(idle, CAIRN_IDLE_GIVE_UP, "no step can start since a host was lost");
    }
    idle->asked = idle->queued;
    idle->due = now + CAIRN_IDLE_LAST_SECONDS;
    return because(idle, CAIRN_IDLE_ASK_ANEW, "all steps wait for cores since a host was lost");
}

cairn_idle_action cairn_idle_decide_as_guard(cairn_idle *idle, cairn_allocation_state state, uint32_t ahead)
{
    return ahead == 0 ? cairn_idle_decide(idle, state, 0) : CAIRN_IDLE_WAIT;
}

uint32_t cairn_idle_guard_periods(uint32_t ahead)
{
    return ahead + 1;
}
