#include "process/runtime/standstill.h"

#include "process/runtime/runtime_parts.h"
#include "rundir/config.h"
#include "rundir/paths.h"

#include <stdlib.h>
#include <string.h>

#define MOMENT 0.2 /* seconds: shorter waits are nothing to write down */

struct standstill {
    uint64_t serials;
    double patience; /* of the run: a wait that the job ends earlier is none for ever */
    cairn_blocked_counts counts;
    cairn_blocked written; /* with these counts, as long as this process stands still */
    uint64_t held[BLOCKED_HELD_MAX];
    uint32_t held_count;
    uint32_t met;
    uint64_t wrote;
};

cairn_status cairn_standstill_open(cairn_process *p)
{
    const char *wanted = cairn_config_text(CONFIG_WATCH);
    struct standstill *s;

    if (wanted == NULL || wanted[0] == '\0' || p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    if (!cairn_watch_parse(wanted).deadlock) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: must be " CAIRN_WATCH_EXPECTED ", not %s",
                          cairn_config_name(CONFIG_WATCH), wanted);
    }
    s = calloc(1, sizeof *s);
    if (s != NULL) {
        s->patience = p->deadline;
        s->counts.sent = calloc((size_t)p->count * BLOCKED_STREAMS + 1, sizeof(uint64_t));
        s->counts.consumed = calloc((size_t)p->count * BLOCKED_STREAMS + 1, sizeof(uint64_t));
    }
    p->standstill = s;
    return s != NULL && s->counts.sent != NULL && s->counts.consumed != NULL
               ? CAIRN_OK
               : cairn_fail(&p->error, CAIRN_E_NOMEM, "watching for deadlocks");
}

void cairn_standstill_close(cairn_process *p)
{
    struct standstill *s = p->standstill;

    p->standstill = NULL;
    if (s != NULL) {
        free(s->counts.sent);
        free(s->counts.consumed);
        free(s);
    }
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

static bool take_counts(const cairn_process *p, cairn_blocked_counts *counts)
{
    cairn_channel_list used = {0};
    const bool taken = cairn_channels_get_counts(p, &used);

    memset(counts->sent, 0, (size_t)p->count * BLOCKED_STREAMS * sizeof *counts->sent);
    memset(counts->consumed, 0, (size_t)p->count * BLOCKED_STREAMS * sizeof *counts->consumed);
    for (size_t i = 0; i < used.count; i++) {
        const cairn_channel_counts *c = &used.items[i];

        memcpy(counts->sent + ((size_t)c->peer * BLOCKED_STREAMS), c->sent, sizeof c->sent);
        memcpy(counts->consumed + ((size_t)c->peer * BLOCKED_STREAMS), c->received, sizeof c->received);
    }
    free(used.items);
    return taken;
}

void cairn_standstill_look(cairn_process *p, const waiting *w)
{
    struct standstill *s = p->standstill;
    cairn_blocked b = {.launch = p->launch,
                       .incarnation = p->incarnation,
                       .count = p->count,
                       .by = (uint32_t)w->by,
                       .peer = w->peer,
                       .stream = w->stream,
                       .permits = w->permits,
                       .safe = w->safe,
                       .met = s->met,
                       .wrote = s->wrote,
                       .seen = w->seen};
    char path[CAIRN_PATH_BYTES];

    if (p->stands_still || w->by == BLOCKED_NOT || p->self >= p->count ||
        w->deadline - w->since < 0.999 * s->patience || cairn_monotonic() - w->since < MOMENT ||
        !take_counts(p, &s->counts)) {
        return;
    }
    if (w->lock != NULL) {
        const char *name = w->by == BLOCKED_BY_LOCK ? strrchr(w->lock, '/') : NULL;

        b.lock = cairn_blocked_lock(w->lock);
        (void)snprintf(b.key, sizeof b.key, "%s", name == NULL ? w->lock : name + 1);
    }
    b.serial = ++s->serials;
    b.held_count = s->held_count;
    memcpy(b.held, s->held, sizeof b.held);
    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_BLOCKED, p->self, NULL);
    p->stands_still = true; /* also if only a part of it was written */
    s->written = b;
    (void)cairn_blocked_write(path, &b, &s->counts);
}

const cairn_blocked *cairn_standstill_wait(const cairn_process *p)
{
    return p->stands_still && p->standstill != NULL ? &p->standstill->written : NULL;
}

void cairn_standstill_state(cairn_process *p, uint64_t serial, cairn_blocked_state state, cairn_status why)
{
    struct standstill *s = p->standstill;
    char path[CAIRN_PATH_BYTES];

    if (cairn_standstill_wait(p) != NULL && s->written.serial == serial) {
        s->written.state = (uint32_t)state;
        s->written.why = (uint32_t)why;
        (void)cairn_rundir_numbered(path, p->dir, RUNDIR_BLOCKED, p->self, NULL);
        (void)cairn_blocked_write(path, &s->written, &s->counts);
    }
}
