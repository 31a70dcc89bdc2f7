/* A program may call its server every few seconds for the whole run. So early snapshots are paid
 * from the same share of the time as periodic ones, beyond a small credit. */
#include "transparent/companion/early.h"

#include "foundation/os/debug_log.h"
#include "protocols/snapshot/interval.h"

#define CREDIT_SECONDS 1.0

void early_note_talk(early *e)
{
    e->talking++;
}

void early_note_silence(early *e, uint64_t attempt)
{
    e->talking--;
    e->is_due = true;
    e->attempt = attempt > e->attempt ? attempt : e->attempt;
}

void early_review(early *e, companion *c)
{
    const double now = cairn_monotonic();
    cairn_snapshot_stats stats;

    e->began = e->began > 0 ? e->began : now;
    if (!e->is_due || e->talking > 0) {
        return;
    }
    cairn_snapshot_get_stats(c->process, &stats);
    e->spent += e->is_unpaid ? stats.latency : 0;
    e->is_unpaid = false;
    e->is_due = stats.last <= e->attempt;
    if (!e->is_due || e->spent > CREDIT_SECONDS + (CAIRN_INTERVAL_SHARE * (now - e->began))) {
        return;
    }
    cairn_enter(c->process);
    e->is_unpaid = cairn_captured_advance(c->process);
    cairn_exit_call(c->process);
    if (e->is_unpaid) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "the next snapshot is advanced, since a connection to the outside has closed");
        e->is_due = false;
    }
}
