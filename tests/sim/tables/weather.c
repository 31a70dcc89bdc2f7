/* What a seed draws, and what goes wrong: the network, crashes, pauses, disks; the consensus store with
 * its sessions and views; and the healing.
 *
 * The store is an oracle: one register and the time of each session. A lease is counted from when it was
 * asked for, by the process's own clock, and ends before the session does, however fast or slow that
 * clock is. Who is granted one is told at once which view held then. */
#include "world.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    SESSION = 60000,
    DRIFT = 50000, /* the most, in millionths */
    STORM_LEAST = 150000,
    STORM_MOST = 450000,
    CALM = 60000,   /* clients ask on for so long after the healing */
    BOUND = 2000000 /* and so much later all must be quiet */
};

/* --- what a seed draws ---------------------------------------------------------------------------- */

static uint32_t often(tw_world *w)
{
    return (uint32_t)chance_below(&w->random, 4);
}

static void draw_weather(tw_world *w)
{
    tw_weather *weather = &w->weather;
    bool calm = chance_one_in(&w->random, 8);

    weather->delay = chance_scale(&w->random, 50, 4000);
    weather->disk = chance_scale(&w->random, 20, 4000);
    weather->late = weather->disk * 8;
    weather->fault_every = chance_scale(&w->random, 10000, 60000);
    weather->jumps = chance_one_in(&w->random, 4);
    weather->quick = chance_one_in(&w->random, 3);
    if (!calm) {
        weather->loss = chance_one_in(&w->random, 3) ? 0 : (uint32_t)chance_below(&w->random, 200);
        weather->doubled = chance_one_in(&w->random, 3) ? 0 : (uint32_t)chance_below(&w->random, 100);
        weather->tail = chance_one_in(&w->random, 2) ? 0 : chance_between(&w->random, 4, 64);
    }
    weather->crash = often(w);
    weather->all = chance_one_in(&w->random, 3) ? 1 : 0;
    weather->pause = often(w);
    weather->cut = often(w);
    weather->one_way = often(w);
    weather->disks = chance_one_in(&w->random, 3) ? 1 : 0;
    weather->join = 1 + often(w);
}

static void draw_clocks(tw_world *w)
{
    bool drift = chance_one_in(&w->random, 2);

    for (uint32_t i = 0; i < w->count; i++) {
        w->replicas[i].offset = 1 + chance_below(&w->random, chance_one_in(&w->random, 2) ? 1 : UINT64_C(1) << 40);
        w->replicas[i].ppm = drift ? (int64_t)chance_below(&w->random, 2 * DRIFT + 1) - DRIFT : 0;
    }
}

void tw_draw(tw_world *w)
{
    static const uint32_t sizes[] = {1, 2, 2, 3, 3, 3, 3, 4, 5};

    w->count = sizes[chance_below(&w->random, sizeof sizes / sizeof sizes[0])];
    w->client_count = (uint32_t)chance_between(&w->random, 2, TW_CLIENTS);
    draw_weather(w);
    draw_clocks(w);
    w->session = SESSION;
    w->lease = SESSION * 9 / 10; /* a clock that is slow by DRIFT makes 57 of 54 ms */
    w->options = (tb_options){
        .merge = w->merge, .ship = chance_scale(&w->random, 500, 8000), .again = chance_scale(&w->random, 2000, 16000)};
    w->epoch = 1;
    w->views[1] = (tb_view){.epoch = 1, .primary = TB_NOBODY, .count = w->count};
    for (uint32_t i = 0; i < w->count; i++) {
        w->replicas[i].world = w;
        w->replicas[i].id = i;
        w->replicas[i].generation = 1;
        w->views[1].members[i] = (tb_member){.id = i, .generation = 1};
        w->sessions[i] = (tw_session){.until = w->session, .sign = {.id = i, .generation = 1}};
    }
    if (w->mode == TB_PRIMARY_EAGER || w->mode == TB_PRIMARY_LAZY) {
        w->views[1].primary = (uint32_t)chance_below(&w->random, w->count);
    }
    w->heal_at = chance_between(&w->random, STORM_LEAST, STORM_MOST);
    w->stop_at = w->heal_at + CALM;
    w->end_at = w->stop_at + BOUND;
    tw_plan(w, w->heal_at, (tw_happening){.what = TW_HEAL});
    tw_plan(w, w->weather.fault_every, (tw_happening){.what = TW_FAULT});
    tw_plan(w, 1000, (tw_happening){.what = TW_PROBE});
    for (uint32_t i = 0; i < w->client_count; i++) {
        w->clients[i].at = (uint32_t)chance_below(&w->random, w->count);
        tw_plan(w, 500 + chance_below(&w->random, 5000), (tw_happening){.what = TW_CLIENT, .to = i});
    }
    (void)snprintf(w->outcome->world, sizeof w->outcome->world, "%s, %" PRIu32 " replicas, %" PRIu32 " clients",
                   w->core->name, w->count, w->client_count);
}

/* --- the network ---------------------------------------------------------------------------------- */

static uint64_t delay(tw_world *w)
{
    uint64_t time = w->weather.delay / 2 + chance_below(&w->random, w->weather.delay + 1);

    return chance_one_in(&w->random, w->weather.tail) ? time * 30 : time;
}

static void fly(tw_replica *from, uint32_t to, const void *data, size_t bytes)
{
    tw_happening h = {.what = TW_ARRIVE, .to = to, .from = from->id, .bytes = bytes, .data = malloc(bytes + 1)};

    if (h.data == NULL) {
        abort();
    }
    memcpy(h.data, data, bytes);
    tw_plan(from->world, from->world->now + delay(from->world), h);
}

void tw_send(void *context, uint32_t to, const void *data, size_t bytes)
{
    tw_replica *from = context;
    tw_world *w = from->world;

    w->totals->messages++;
    if (to >= w->count || to == from->id) {
        tw_fail(w, "shell", "replica %" PRIu32 " sends to %" PRIu32, from->id, to);
        return;
    }
    if (w->cut[from->id][to] || chance_below(&w->random, 1000) < w->weather.loss) {
        w->totals->lost_messages++;
        tw_ambush_lost(w, from->id, to, data, bytes);
        return;
    }
    fly(from, to, data, bytes);
    tw_ambush_sent(w, from->id, to, data, bytes);
    if (chance_below(&w->random, 1000) < w->weather.doubled) {
        fly(from, to, data, bytes);
    }
}

/* --- the store: sessions, leases, views ----------------------------------------------------------- */

typedef struct renewal {
    tb_sign sign;
    uint64_t asked_at; /* by its own clock */
    uint64_t caught_up[TW_REPLICAS];
} renewal;

void tw_renew(tw_replica *r)
{
    tw_world *w = r->world;
    tw_happening again = {.what = TW_RENEW, .to = r->id, .life = r->life};
    renewal *asked = calloc(1, sizeof *asked);

    if (asked == NULL) {
        abort();
    }
    asked->sign = (tb_sign){.id = r->id, .generation = r->generation, .epoch = r->epoch};
    if (r->epoch > 0 && w->views[r->epoch].primary == TB_NOBODY) {
        asked->sign.position = w->core->position(r->core);
        asked->sign.epoch = tw_is_synced(r) ? r->epoch : r->epoch - 1; /* as session.c does it */
    }
    asked->asked_at = tw_local(r);
    memcpy(asked->caught_up, r->caught_up, sizeof asked->caught_up);
    tw_plan(w, w->now + delay(w), (tw_happening){.what = TW_STORE, .to = r->id, .life = r->life, .data = asked});
    tw_plan(w, w->now + w->session / 4, again);
}

static void take_view(tw_world *w, const tb_view *next)
{
    const tb_view *old = &w->views[w->epoch];

    if (w->epoch + 1 == TW_VIEWS) {
        tw_fail(w, "live", "the view changes without end");
        return;
    }
    w->totals->views++;
    w->totals->failovers += old->primary != TB_NOBODY && next->primary != old->primary ? 1 : 0;
    w->epoch++;
    w->views[w->epoch] = *next;
    for (uint32_t i = 0; i < next->count && w->trace != NULL; i++) {
        tw_say(w, "view %" PRIu64 ", primary %d: %" PRIu32 "%s", w->epoch, (int)next->primary, next->members[i].id,
               next->members[i].joining ? " joins" : "");
    }
    for (uint32_t i = 0; i < w->count; i++) {
        tw_replica *r = &w->replicas[i];

        if (!r->apart && !chance_one_in(&w->random, 8)) {
            tw_plan(w, w->now + delay(w),
                    (tw_happening){.what = TW_NOTICE, .to = i, .life = r->life, .number = w->epoch});
        }
    }
}

/* The process that renewed works out the next view, and the store takes it. */
static void steward(tw_world *w, const renewal *asked)
{
    tb_sign alive[TW_REPLICAS];
    uint32_t caught_up[TW_REPLICAS], wanted[TW_REPLICAS];
    tb_signs signs = {.alive = alive, .caught_up = caught_up, .wanted = wanted};
    tb_view next;

    for (uint32_t i = 0; i < w->count; i++) {
        wanted[signs.wanted_count++] = i;
        if (w->sessions[i].until > w->now) {
            alive[signs.alive_count++] = w->sessions[i].sign;
        }
        if (asked->caught_up[i] == w->epoch) {
            caught_up[signs.caught_up_count++] = i;
        }
    }
    if (tb_next_view(w->mode, &w->views[w->epoch], &signs, &next)) {
        take_view(w, &next);
    }
}

void tw_store(tw_world *w, const tw_happening *h)
{
    const renewal *asked = h->data;
    const tw_replica *r = &w->replicas[h->to];

    if (r->apart || r->life != h->life) {
        return;
    }
    w->sessions[h->to] = (tw_session){.until = w->now + w->session, .sign = asked->sign};
    steward(w, asked);
    tw_plan(w, w->now + delay(w),
            (tw_happening){.what = TW_LEASE,
                           .to = h->to,
                           .life = h->life,
                           .from = (uint32_t)w->epoch,
                           .number = asked->asked_at + w->lease});
}

void tw_adopt(tw_replica *r, uint64_t epoch)
{
    tw_world *w = r->world;

    if (epoch > r->epoch) {
        r->epoch = epoch;
        tw_say(w, "%" PRIu32 " is in view %" PRIu64, r->id, epoch);
        if (!w->core->view(r->core, &w->views[epoch], tw_local(r))) {
            tw_fail(w, "memory", "replica %" PRIu32 " says that it had too little", r->id);
            return;
        }
        tw_look(r);
        tw_ambush_view(r);
    }
}

void tw_caught_up(void *context, uint32_t id)
{
    tw_replica *r = context;

    if (id >= r->world->count) {
        tw_fail(r->world, "shell", "replica %" PRIu32 " says that %" PRIu32 " has caught up", r->id, id);
        return;
    }
    r->caught_up[id] = r->epoch;
}

/* --- faults --------------------------------------------------------------------------------------- */

static void crash_one(tw_world *w, tw_replica *r)
{
    uint64_t away = w->weather.quick ? w->session / 2 : 2 * w->session;

    if (r->core != NULL) {
        w->totals->crashes++;
        tw_crash(r, false);
        tw_plan(w, w->now + 500 + chance_below(&w->random, away),
                (tw_happening){.what = TW_START, .to = r->id, .life = r->life});
    }
}

/* Somebody else must have what this one has, or the table is lost by right. So must it be when views change:
 * who lost its disk has no session from then on, or the others could be left out for its sake. */
static bool can_lose_disk(const tw_world *w, const tw_replica *r)
{
    const tb_view *view = &w->views[w->epoch];

    for (uint32_t i = 0; i < view->count; i++) {
        const tb_member *m = &view->members[i];

        if (m->id != r->id && !m->joining && w->replicas[m->id].generation == m->generation) {
            return true;
        }
    }
    return false;
}

static void cut(tw_world *w, bool one_way)
{
    uint32_t side = (uint32_t)chance_between(&w->random, 1, (UINT64_C(1) << w->count) - 1);
    bool store = chance_one_in(&w->random, 2); /* on which side it is */

    w->totals->cuts++;
    for (uint32_t i = 0; i < w->count; i++) {
        bool here = (side >> i & 1) != 0;

        for (uint32_t k = 0; k < w->count; k++) {
            bool there = (side >> k & 1) != 0;

            w->cut[i][k] = one_way ? here && !there : here != there;
        }
        w->replicas[i].apart = !one_way && here != store;
    }
    tw_say(w, "cut%s: side %" PRIx32 ", the store %s", one_way ? " one way" : "", side,
           store ? "with it" : "with the others");
}

static void connect(tw_world *w)
{
    memset(w->cut, 0, sizeof w->cut);
    for (uint32_t i = 0; i < w->count; i++) {
        w->replicas[i].apart = false;
    }
    tw_say(w, "all are connected");
}

static void strike(tw_world *w)
{
    const tw_weather *v = &w->weather;
    tw_replica *r = &w->replicas[chance_below(&w->random, w->count)];
    uint64_t which = chance_below(&w->random, v->crash + v->all + v->pause + v->cut + v->one_way + v->disks + v->join);

    if (which < v->crash) {
        crash_one(w, r);
    } else if ((which -= v->crash) < v->all) {
        for (uint32_t i = 0; i < w->count; i++) {
            crash_one(w, &w->replicas[i]);
        }
    } else if ((which -= v->all) < v->pause) {
        w->totals->pauses++;
        r->paused_until = w->now + chance_below(&w->random, 2 * w->session);
        tw_say(w, "%" PRIu32 " pauses until %" PRIu64, r->id, r->paused_until);
    } else if ((which -= v->pause) < v->cut) {
        cut(w, false);
    } else if ((which -= v->cut) < v->one_way) {
        cut(w, true);
    } else if ((which -= v->one_way) < v->disks) {
        if (can_lose_disk(w, r)) {
            crash_one(w, r);
            tw_lose_disk(r);
            w->sessions[r->id].until = 0;
            w->totals->disks++;
        }
    } else {
        connect(w);
    }
}

void tw_fault(tw_world *w)
{
    if (w->now < w->heal_at) {
        strike(w);
        tw_plan(w, w->now + 1 + chance_below(&w->random, 2 * w->weather.fault_every), (tw_happening){.what = TW_FAULT});
    }
}

void tw_heal(tw_world *w)
{
    w->weather.loss = w->weather.doubled = 0;
    w->weather.tail = 0;
    connect(w);
    for (uint32_t i = 0; i < w->count; i++) {
        tw_replica *r = &w->replicas[i];

        r->paused_until = 0;
        if (r->core == NULL) {
            tw_start(r);
        }
    }
    tw_say(w, "all is healed");
}
