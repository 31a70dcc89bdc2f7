/* A rank that waits records its wait. Any other one is observed for a moment: if the program's
 * thread does most of the driving, it is in calls of MPI or Cairn, and otherwise it computes. */
#include "rank/membership/stacks.h"

#include "foundation/os/rank/sample.h"
#include "rank/membership/membership.h"
#include "rank/runtime/proxy.h"
#include "rank/runtime/standstill.h"

/* All of these count from the request. */
#define OBSERVE_SECONDS 0.4
#define SAMPLE_SECONDS  0.6  /* for a sample in the program's own code */
#define REPLY_SECONDS   2.0  /* for any sample, and for the record of a wait */
#define RECORD_SECONDS  30.0 /* waits are recorded for so long */

static struct {
    uint32_t request, replied;
    double requested_at;
    uint64_t activity; /* of the process at the request */
    uint32_t drives_inside, drives_outside;
} state;

uint32_t cairn_stacks_pending(const cairn_process *p)
{
    const uint32_t request = cairn_beat_request()->stacks;

    return request > state.replied && p->self < p->count ? request : 0;
}

void cairn_stacks_reply(const cairn_process *p, uint32_t request, cairn_activity activity, const char *site)
{
    cairn_stack_reply reply = {.launch = p->launch, .request = request, .activity = activity};

    (void)snprintf(reply.site, sizeof reply.site, "%s", site);
    cairn_stack_reply_write(p->dir, p->self, &reply);
    state.replied = request;
}

static void reply_with_sample(const cairn_process *p, double seconds)
{
    const cairn_sample sample = cairn_sample_take();
    char site[CAIRN_SITE_BYTES];

    if (sample.sleeps || cairn_site_is_program(sample.address) ||
        seconds > (sample.address != 0 ? SAMPLE_SECONDS : REPLY_SECONDS)) {
        cairn_site_format(&sample.address, 1, site, sizeof site);
        cairn_stacks_reply(p, state.request, sample.sleeps ? ACTIVITY_SLEEPS : ACTIVITY_COMPUTES, site);
    }
}

static void observe(const cairn_process *p, double seconds)
{
    const bool is_inside = cairn_site_caller(NULL) != NULL;
    const bool may_record = p->activity == state.activity && cairn_is_waiting(p) && seconds < REPLY_SECONDS;
    char site[CAIRN_SITE_BYTES];

    *(is_inside ? &state.drives_inside : &state.drives_outside) += 1;
    if (p->stands_still || (is_inside && seconds > OBSERVE_SECONDS && !may_record &&
                            (state.drives_inside > state.drives_outside || seconds > REPLY_SECONDS))) {
        cairn_site_stack(site, sizeof site);
        cairn_stacks_reply(p, state.request, ACTIVITY_CALLS, site);
    } else if (!is_inside && seconds > OBSERVE_SECONDS &&
               (state.drives_outside >= state.drives_inside || seconds > REPLY_SECONDS)) {
        reply_with_sample(p, seconds);
    }
}

void cairn_stacks_drive(cairn_process *p, double now)
{
    const uint32_t request = cairn_proxy.is_on ? 0 : cairn_stacks_pending(p);

    if (request == 0) {
        return;
    }
    if (state.request <= state.replied) { /* otherwise one observation serves both requests */
        state.requested_at = now;
        state.activity = p->activity;
        state.drives_inside = state.drives_outside = 0;
        cairn_standstill_record_until(p, now + RECORD_SECONDS);
    }
    state.request = request;
    observe(p, now - state.requested_at);
    if (state.replied == request) {
        cairn_sample_end();
    }
}

void cairn_stacks_end(void)
{
    cairn_sample_end();
}
