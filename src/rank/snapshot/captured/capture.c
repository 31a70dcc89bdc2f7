/* Captured state on its way into a cut, where it follows all other states. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/membership/launch_history.h"

#include <inttypes.h>
#include <stdlib.h>

struct cairn_capture {
    cairn_process *process;
    cut *cut;
};

/* The arena is brought in before the owner stops anything. What an old estimate lacks would be
 * brought in during the pause. */
cairn_status cairn_captured_begin(cairn_process *p, cut *c, uint64_t attempt)
{
    struct captured *own = p->checkpoint->captured;

    cairn_captured_release(p);
    if (own->hooks->measure != NULL) {
        own->hooks->measure(own->context);
    }
    if (c != NULL) {
        c->estimate = cairn_captured_expect(p);
        (void)cairn_supply_provide(p, c, cairn_array_bytes(p), cairn_copied_bytes(p));
    }
    return own->hooks->begin(own->context, attempt);
}

bool cairn_captured_is_last(const cairn_process *p)
{
    return p->checkpoint->stop_heard_at > 0.0;
}

uint64_t cairn_captured_newest(const cairn_process *p)
{
    return p->checkpoint->stats.last;
}

bool cairn_captured_advance(cairn_process *p)
{
    checkpoint *const own = p->checkpoint;

    if (!cl_idle(own->core)) {
        return false;
    }
    own->next_snapshot = cairn_monotonic();
    return true;
}

bool cairn_captured_is_awaited(const cairn_process *p)
{
    const cl *const core = p->checkpoint->core;

    return !cl_idle(core) && cl_get_standing(core) < CL_RECORDED;
}

/* A rank that has recorded stays away from safe points, or the next attempt could find it at one
 * unprepared. A stop may be announced while the owner prepares. */
bool cairn_captured_prepare(cairn_process *p)
{
    const struct captured *const own = p->checkpoint->captured;
    bool is_last = false;

    if (own->hooks->prepare == NULL || cl_idle(p->checkpoint->core)) {
        return true;
    }
    if (!cairn_captured_is_awaited(p)) {
        return false;
    }
    do {
        is_last = cairn_captured_is_last(p);
        cairn_exit_call(p);
        own->hooks->prepare(own->context, is_last);
        cairn_enter(p);
    } while (is_last != cairn_captured_is_last(p));
    return p->fatal == CAIRN_OK && !p->stopped;
}

cairn_status cairn_capture_give(cairn_capture *capture, const cairn_captured_state *state, uint64_t *lent_bytes,
                                cairn_error *error)
{
    cairn_process *p = capture->process;
    cut *c = capture->cut;
    cairn_state *s = &c->states[c->state_count++];

    *s = p->checkpoint->captured_region->state;
    s->source = &state->source;
    s->bytes = state->bytes;
    s->shape[0] = state->bytes;
    const cairn_status status = cairn_supply_copy(p, c, state->late_bytes, error);

    if (status == CAIRN_OK) {
        p->checkpoint->captured->last_bytes = (size_t)state->bytes;
        p->checkpoint->captured->last_estimate = c->estimate;
        *lent_bytes = cairn_copy_get_status(c->copy).lent_bytes;
    }
    return status;
}

static refusal_kind kind_of_refusal(cairn_status status)
{
    if (status == CAIRN_E_BUSY) {
        return REFUSAL_HELD;
    }
    return status == CAIRN_E_AGAIN ? REFUSAL_TEMPORARY : REFUSAL_LASTING;
}

void cairn_captured_finish(cairn_process *p, cut *c, uint64_t attempt, cairn_status status)
{
    struct captured *own = p->checkpoint->captured;
    const bool is_alive = c != NULL && !c->dead;

    if (status == CAIRN_OK && is_alive) {
        status = own->hooks->capture(own->context, &(cairn_capture){.process = p, .cut = c});
    }
    own->hooks->end(own->context);
    own->awaits_others = true;
    if (status == CAIRN_OK && is_alive) {
        return;
    }
    if (is_alive) {
        c->dead = true;
        c->refused = true;
    }
    cairn_notice_refuse(p, attempt, kind_of_refusal(status));
}

static void copy_late_bytes(const cairn_process *p, cut *c)
{
    cairn_error error;

    if (c != NULL && c->copy != NULL && cairn_copy_finish(c->copy, &error) != CAIRN_OK) {
        cairn_notify(cairn_cut_failure_level(error.status), "rank %" PRIu32 ": snapshot %" PRIu64 " not recorded: %s",
                     p->self, c->head.number, error.text);
        c->dead = true;
        c->refused = true;
    }
}

void cairn_captured_recorded(cairn_process *p)
{
    struct captured *own = p->checkpoint->captured;

    if (own->awaits_others) {
        own->awaits_others = false;
        copy_late_bytes(p, p->checkpoint->cut);
        own->hooks->all_recorded(own->context);
        cairn_launch_history_paused(cairn_monotonic() - p->checkpoint->recorded_at);
    }
}

void cairn_captured_free(cairn_process *p)
{
    cairn_captured_release(p);
    free(p->checkpoint->captured);
    p->checkpoint->captured = NULL;
}
