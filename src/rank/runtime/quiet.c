/* How seldom a rank may look for work (docs/internals/wake-ups.md). Its pause grows with the time
 * since it was last needed, so a delay is always a small share of that time. Heartbeats and their
 * replies are routine: they do not count as a need, and they wait for the next look. */
#include "foundation/rundir/config.h"
#include "rank/runtime/runtime_parts.h"

#include <math.h>

#define ELECTION_SHARE (1.0 / 8)
#define HANG_SHARE     (1.0 / 32) /* activity climbs the tree by a level in a look or two */

void cairn_quiet_open(cairn_process *p)
{
    runtime *own = runtime_of(p);
    const double hang_timeout = cairn_config_number(CONFIG_HANG_TIMEOUT, 0);

    own->needed_at = cairn_monotonic();
    own->longest_pause = fmin(CAIRN_QUIET_SECONDS, cairn_config_number(CONFIG_ELECTION, INFINITY) * ELECTION_SHARE);
    if (hang_timeout > 0) {
        own->longest_pause = fmin(own->longest_pause, hang_timeout * HANG_SHARE);
    }
}

/* The driver thread sets is_slow before it reads is_needed, so one of the two sees the other. */
void cairn_note_need(cairn_process *p)
{
    runtime *own = runtime_of(p);

    if (!atomic_load(&own->is_needed)) {
        atomic_store(&own->is_needed, true);
    }
    if (atomic_load(&own->is_slow) && atomic_exchange(&own->is_slow, false)) {
        cairn_driver_wake(p);
    }
}

double cairn_next_pause(cairn_process *p, double usual)
{
    runtime *own = runtime_of(p);
    const double now = cairn_monotonic();

    if (atomic_load(&own->is_needed)) {
        atomic_store(&own->needed_at, now);
        atomic_store(&own->is_needed, false);
    }
    /* The failure detector judges a rank by its silence. */
    return p->survive ? usual : cairn_pause_after(now - atomic_load(&own->needed_at), usual, own->longest_pause);
}

void cairn_set_routine(cairn_process *p, bool is_routine)
{
    runtime_of(p)->is_routine = is_routine;
}
