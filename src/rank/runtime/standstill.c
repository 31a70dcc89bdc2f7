#include "rank/runtime/standstill.h"

#include "foundation/base/array.h"
#include "foundation/os/thread.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "rank/runtime/proxy.h"
#include "rank/runtime/runtime_parts.h"

#include <stdlib.h>
#include <string.h>

#define LASTING_SECONDS 0.2 /* shorter waits are not recorded */
#define LOOK_SECONDS    0.1
#define LOOK_SHARE      0.1 /* of the time, at most: a look at thousands of requests is slow */
#define QUEUED_MAX      256 /* messages of a channel that are shown to libcairnmpi */

struct standstill {
    bool is_watched;
    double until; /* of a request; 0: there is none */
    double next_look;
    double timeout; /* of the run: a wait with a shorter one ends by itself */
    uint64_t serials;
    cairn_blocked written; /* valid while p->stands_still */
    uint64_t held[BLOCKED_HELD_MAX];
    uint32_t held_count;
    uint32_t met;
    uint64_t wrote;
};

cairn_status cairn_standstill_open(cairn_process *p)
{
    const char *wanted = cairn_config_text(CONFIG_WATCH);
    const bool is_watched = wanted != NULL && wanted[0] != '\0';

    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    if (is_watched && !cairn_watch_parse(wanted).deadlock) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: must be " CAIRN_WATCH_EXPECTED ", not %s",
                          cairn_config_name(CONFIG_WATCH), wanted);
    }
    p->standstill = calloc(1, sizeof *p->standstill);
    if (p->standstill == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "watching for deadlocks");
    }
    p->standstill->is_watched = is_watched && !cairn_proxy.is_on;
    p->standstill->timeout = p->deadline;
    return CAIRN_OK;
}

void cairn_standstill_close(cairn_process *p)
{
    struct standstill *s = p->standstill;

    p->standstill = NULL;
    if (s != NULL) {
        cairn_blocked_free(&s->written);
        free(s);
    }
}

void cairn_standstill_record_until(cairn_process *p, double until)
{
    if (p->standstill != NULL) {
        p->standstill->until = until;
    }
}

bool cairn_standstill_is_on(const cairn_process *p)
{
    return p->standstill != NULL && (p->standstill->is_watched || p->standstill->until > 0.0);
}

void cairn_standstill_holds(cairn_process *p, const char *key, bool holds)
{
    struct standstill *s = p->standstill;
    uint64_t lock = s == NULL ? 0 : cairn_blocked_lock(key);

    if (s != NULL && holds && s->held_count < BLOCKED_HELD_MAX) {
        s->held[s->held_count++] = lock;
    }
    for (uint32_t i = 0; s != NULL && !holds && i < s->held_count; i++) {
        if (s->held[i] == lock) {
            s->held[i--] = s->held[--s->held_count];
        }
    }
}

void cairn_standstill_answered(cairn_process *p, uint64_t revision)
{
    if (p->standstill != NULL && revision > p->standstill->wrote) {
        p->standstill->wrote = revision;
    }
}

void cairn_standstill_met(cairn_process *p)
{
    if (p->standstill != NULL) {
        p->standstill->met++;
    }
}

/* ---------------------------------------------------------------- the record */

static bool add_channels(const cairn_process *p, cairn_blocked *b)
{
    cairn_channel_list used = {0};
    const bool good =
        cairn_channels_get_counts(p, &used) && CAIRN_RESERVE(b->channels.items, b->channels.capacity, used.count);

    for (size_t i = 0; good && i < used.count; i++) {
        cairn_blocked_channel *c = &b->channels.items[b->channels.count++];

        c->peer = used.items[i].peer;
        memcpy(c->sent, used.items[i].sent, sizeof c->sent);
        memcpy(c->consumed, used.items[i].received, sizeof c->consumed);
    }
    free(used.items);
    return good;
}

/* A wait for one rank leaves the messages of the others in their channels. */
static void add_queued(const cairn_process *p, cairn_blocked *b)
{
    const channel_table *table = &runtime_of(p)->channels;

    for (const channel *c = table->used; c < table->used + table->count; c++) {
        const node *n = c->box[0].first;

        for (int i = 0; n != NULL && i < QUEUED_MAX; i++, n = n->next) {
            const bool is_whole = n->transfer == NULL && !n->direct;

            p->layer->describe_queued(b, n->from, n->tag, is_whole ? n->payload : NULL, (size_t)n->bytes);
        }
    }
}

static bool add_call_of_cairn(const cairn_process *p, const waiting *w, cairn_blocked *b)
{
    const struct standstill *s = p->standstill;
    cairn_blocked_wait *wait = CAIRN_APPEND(b->waits.items, b->waits.count, b->waits.capacity);

    if (wait == NULL) {
        return false;
    }
    b->by = w->by;
    b->peer = w->by == BLOCKED_BY_MESSAGE ? w->peer : 0;
    b->stream = w->stream;
    b->permits = w->permits;
    b->safe = w->safe;
    b->seen = w->seen;
    if (w->lock != NULL) {
        const char *name = w->by == BLOCKED_BY_LOCK ? strrchr(w->lock, '/') : NULL;

        b->lock = cairn_blocked_lock(w->lock);
        (void)snprintf(b->key, sizeof b->key, "%s", name == NULL ? w->lock : name + 1);
    }
    if (p->stands_still && s->written.by == b->by) {
        *wait = s->written.waits.items[0];
        return true;
    }
    *wait = (cairn_blocked_wait){.thread = (uint32_t)cairn_thread_id()};
    if (p->layer != NULL && w->by == BLOCKED_BY_END) {
        (void)snprintf(wait->call, sizeof wait->call, "MPI_Finalize");
    }
    cairn_site_stack(wait->site, sizeof wait->site);
    return true;
}

static void write_record(const cairn_process *p)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_BLOCKED, p->self, NULL);
    (void)cairn_blocked_write(path, &p->standstill->written);
}

/* Swaps *b with the last record, and writes it if it differs. */
static void publish(cairn_process *p, cairn_blocked *b)
{
    struct standstill *s = p->standstill;
    const cairn_blocked last = s->written;

    if (p->stands_still && b->by == last.by && b->is_active == last.is_active && b->waits.count == last.waits.count) {
        b->serial = last.serial;
        b->state = last.state;
        b->why = last.why;
    } else {
        b->serial = ++s->serials;
    }
    s->written = *b;
    *b = last;
    p->stands_still = true; /* even if only a part of the file is written */
    p->stands_in_mpi = s->written.by == BLOCKED_BY_MPI;
    if (!cairn_blocked_equals(&s->written, &last)) {
        write_record(p);
    }
}

void cairn_standstill_look(cairn_process *p, const waiting *w)
{
    struct standstill *s = p->standstill;

    if (!cairn_standstill_is_on(p) || p->self >= p->count || (p->stands_still && p->layer == NULL)) {
        return;
    }
    const double now = cairn_monotonic();

    if (now < s->next_look) {
        return;
    }
    s->until = now < s->until ? s->until : 0.0;

    const bool lasts = w != NULL && w->by != BLOCKED_NOT && w->deadline - w->since >= 0.999 * s->timeout &&
                       now - w->since >= LASTING_SECONDS;
    cairn_blocked b = {.launch = p->launch,
                       .incarnation = p->incarnation,
                       .count = p->count,
                       .held_count = s->held_count,
                       .met = s->met,
                       .wrote = s->wrote};

    memcpy(b.held, s->held, sizeof b.held);
    if (cairn_standstill_is_on(p) && (p->layer != NULL ? p->layer->describe(&b, lasts) : lasts) &&
        (b.by == BLOCKED_BY_MPI || (lasts && add_call_of_cairn(p, w, &b))) && add_channels(p, &b)) {
        if (p->layer != NULL) {
            add_queued(p, &b);
        }
        publish(p, &b);
    }
    cairn_blocked_free(&b);
    s->next_look = now + LOOK_SECONDS + ((cairn_monotonic() - now) / LOOK_SHARE);
}

const cairn_blocked *cairn_standstill_wait(const cairn_process *p)
{
    return p->stands_still && p->standstill != NULL ? &p->standstill->written : NULL;
}

void cairn_standstill_state(cairn_process *p, uint64_t serial, cairn_blocked_state state, cairn_status why)
{
    struct standstill *s = p->standstill;

    if (cairn_standstill_wait(p) != NULL && s->written.serial == serial) {
        s->written.state = (uint32_t)state;
        s->written.why = (uint32_t)why;
        write_record(p);
    }
}
