/* What a snapshot in DIR costs, and the interval that follows from it (snapshot/interval.h).
 *
 * The cost is the measured time from recording to commit, plus an estimate for the memory that the
 * job has gained since. Before the first measurement, that is all of its memory. Each rank reports
 * its gain with its heartbeat, and the coordinator reads the sum. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/os/host/descendants.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <math.h>
#include <unistd.h>

#define HOST_BYTES_PER_SECOND 3e8 /* a careful guess of what one host writes to DIR */
#define SAMPLE_SECONDS        0.5
#define SUSPENDED_SECONDS     10.0 /* a longer gap between two calls is a pause, as by Ctrl-Z */
#define MIB                   1048576.0

cairn_status cairn_pace_start(cairn_process *p, cairn_error *error)
{
    pace *own = &p->checkpoint->pace;

    own->measured = cairn_config_number(CONFIG_PAST_COST, 0);
    own->newest = own->measured;
    return cairn_config_read(CONFIG_MTBF, &own->facts.mtbf, error);
}

/* ---------------------------------------------------------------- memory */

static bool has_callbacks(const cairn_process *p)
{
    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        if (r->save != NULL && !cairn_is_layer_state(p, r->state.name)) {
            return true;
        }
    }
    return false;
}

/* Nobody knows beforehand how much a callback saves, so all the process's memory stands for it. */
static size_t present_bytes(const cairn_process *p)
{
    if (p->checkpoint->captured != NULL) {
        (void)cairn_captured_expect(p);
    } else if (p->checkpoint->pace.measured <= 0.0 && has_callbacks(p)) {
        return (size_t)cairn_proc_private_bytes(getpid());
    }
    return cairn_copied_bytes(p);
}

/* Of the state that was saved or loaded last, with the margin that cairn_copied_bytes has. */
static size_t saved_bytes(const cairn_process *p)
{
    const struct captured *captured = p->checkpoint->captured;

    return cairn_array_bytes(p) + (captured == NULL ? 0 : captured->last_bytes + (captured->last_bytes / 64));
}

static void report_gain(const cairn_process *p)
{
    const double gain = (double)present_bytes(p) - (double)p->checkpoint->pace.measured_bytes;

    cairn_beat_set_gain((uint32_t)(fmax(gain, 0.0) / MIB));
}

static double estimate_gain(const cairn_process *p)
{
    return cairn_beat_total_gain(p) * MIB / (HOST_BYTES_PER_SECOND * fmax(p->checkpoint->pace.hosts, 1));
}

/* ---------------------------------------------------------------- the interval */

static void choose(cairn_process *p)
{
    pace *own = &p->checkpoint->pace;

    own->facts.cost = own->measured + estimate_gain(p);
    own->choice = cairn_interval_choose(&own->facts);
}

/* The interval is chosen again while the memory changes, unless the snapshot has been announced or
 * someone else has moved it. */
static void follow_memory(cairn_process *p)
{
    checkpoint *all = p->checkpoint;
    pace *own = &all->pace;

    choose(p);
    if (own->is_automatic && own->since > 0.0 && !islessgreater(all->next_snapshot, own->due) &&
        all->copying.announced < own->due) {
        own->due = own->since + own->choice.seconds;
        all->next_snapshot = own->due;
    }
}

/* Each view of this launch is a recovery in place. */
static void update_experience(cairn_process *p, double now)
{
    cairn_interval_facts *facts = &p->checkpoint->pace.facts;
    const double age = now - p->started;

    facts->seconds = cairn_config_number(CONFIG_PAST_SECONDS, 0) + age;
    facts->failures = cairn_config_number(CONFIG_PAST_FAILURES, 0) +
                      fmin(p->incarnation - p->launch, floor(age / CAIRN_INTERVAL_SHORTEST));
}

double cairn_pace_next(cairn_process *p, double now)
{
    pace *own = &p->checkpoint->pace;

    update_experience(p, now);
    choose(p);
    own->since = now;
    own->due = now + own->choice.seconds;
    return own->due;
}

double cairn_pace_retry(cairn_process *p, double now, double took)
{
    pace *own = &p->checkpoint->pace;

    update_experience(p, now);
    cairn_interval_facts facts = own->facts;

    facts.cost = fmin(facts.cost, took);
    own->since = 0.0;
    return now + cairn_interval_choose(&facts).seconds;
}

void cairn_pace_begin(cairn_process *p)
{
    pace *own = &p->checkpoint->pace;

    own->hosts = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        own->hosts += cairn_host_of(p, i) == p->ranks[i];
    }
    if (own->measured > 0.0 && p->checkpoint->stats.last != 0 && own->measured_bytes == 0) {
        own->measured_bytes = saved_bytes(p);
    }
    report_gain(p);
}

/* ---------------------------------------------------------------- measuring */

static void note_suspension(cairn_process *p, double now)
{
    pace *own = &p->checkpoint->pace;
    const cut *c = p->checkpoint->cut;
    const double gap = c == NULL ? 0.0 : now - fmax(own->driven_at, c->recorded_at + p->checkpoint->copying.seconds);

    own->suspended = c == NULL ? 0.0 : own->suspended + (gap > SUSPENDED_SECONDS ? gap : 0.0);
    own->driven_at = now;
}

/* The lesser of two measurements counts, since a file system that has stalled once would otherwise
 * leave the job without a snapshot for up to 200 times as long. */
double cairn_pace_committed(cairn_process *p, const cut *c)
{
    pace *own = &p->checkpoint->pace;
    const double now = cairn_monotonic();

    note_suspension(p, now);
    const double seconds = now - c->recorded_at - own->suspended;

    own->suspended = 0.0;
    if (cairn_level_of(p, c->head.number) == CAIRN_LEVEL_SHARED) {
        /* The faster of the last two snapshots counts, so that a single stall of the file system
         * does not leave the job unprotected for a long time. */
        own->measured = own->newest > 0.0 ? fmin(seconds, own->newest + estimate_gain(p)) : seconds;
        own->newest = seconds;
        own->measured_bytes = saved_bytes(p);
        report_gain(p);
    }
    return seconds;
}

void cairn_pace_drive(cairn_process *p, double now)
{
    checkpoint *all = p->checkpoint;

    note_suspension(p, now);
    if (!all->can_snapshot || p->finishing || now < all->pace.sample_at) {
        return;
    }
    all->pace.sample_at = now + SAMPLE_SECONDS;
    report_gain(p);
    if (p->self == COORDINATOR) {
        follow_memory(p);
    }
}
