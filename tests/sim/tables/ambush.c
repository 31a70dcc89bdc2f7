/* Faults that wait for their moment. Chance alone rarely has them. In one seed of five:
 *
 *   a crash   when others have heard of a write that is not on its writer's disk yet. Nothing of that is
 *             kept, the process is back at once, and clients go on writing there
 *   a pause   of a new primary, until another one has its place: so primaries come back
 *   a letter  that was sent some views ago arrives right after its receiver has adopted another one: its
 *             sender may be the primary again
 *
 * If the table has a primary, in one seed of ten a new one is cut off from all, and clients write there
 * until its lease ends; later they mostly read. So its lost tail is longer than what the next ones write.
 * What it had sent arrives when it is the primary again, right behind a newer message of it.
 *
 * They draw from a chance of their own, so that all other seeds are as if there were none. */
#include "world.h"

#include <stdlib.h>
#include <string.h>

enum {
    ONE_SEED_IN = 5,
    MAIL_ONE_IN = 10,
    MAIL_SEED = 9,
    CRASH_ONE_IN = 20,
    KEEP_ONE_IN = 24,
    LETTERS_AT_ONCE = 16,
    VIEWS_LATER = 1,
    BACK_AFTER = 1000
};

void tw_ambush_begin(tw_world *w, uint64_t seed)
{
    w->ambush = seed % ONE_SEED_IN == 0;
    w->late_mail = seed % MAIL_ONE_IN == MAIL_SEED && (w->mode == TB_PRIMARY_EAGER || w->mode == TB_PRIMARY_LAZY);
    w->alone = TB_NOBODY;
    w->spite = chance_begin(seed + 1);
}

static void keep(tw_world *w, tw_letter *kept, uint32_t from, uint32_t to, const void *data, size_t bytes)
{
    free(kept->data);
    *kept = (tw_letter){
        .from = from, .to = to, .epoch = w->replicas[from].epoch, .bytes = bytes, .data = malloc(bytes + 1)};
    if (kept->data == NULL) {
        abort();
    }
    memcpy(kept->data, data, bytes);
}

void tw_ambush_sent(tw_world *w, uint32_t from, uint32_t to, const void *data, size_t bytes)
{
    tw_letter *kept = &w->letters[chance_below(&w->spite, TW_LETTERS)];

    if (w->ambush && (kept->data == NULL || chance_one_in(&w->spite, KEEP_ONE_IN))) {
        keep(w, kept, from, to, data, bytes);
    }
}

void tw_ambush_lost(tw_world *w, uint32_t from, uint32_t to, const void *data, size_t bytes)
{
    if (w->late_mail) {
        keep(w, &w->letters[chance_below(&w->spite, TW_LETTERS)], from, to, data, bytes);
    }
}

static void deliver(tw_world *w, tw_letter *kept, uint64_t later)
{
    tw_plan(w, w->now + later,
            (tw_happening){
                .what = TW_ARRIVE, .to = kept->to, .from = kept->from, .bytes = kept->bytes, .data = kept->data});
    kept->data = NULL;
}

static void cut_off(tw_replica *r, bool off)
{
    tw_world *w = r->world;

    for (uint32_t i = 0; i < w->count; i++) {
        w->cut[r->id][i] = w->cut[i][r->id] = off && i != r->id;
    }
    r->apart = off;
    w->alone = off ? r->id : TB_NOBODY;
    tw_say(w, "%u is %s", r->id, off ? "cut off" : "connected");
}

void tw_ambush_primary(tw_replica *r, bool ends)
{
    tw_world *w = r->world;

    if (w->now >= w->heal_at) {
        return;
    }
    if (!w->late_mail) {
        w->totals->pauses++;
        r->paused_until = w->now + w->session * 5 / 4;
        tw_say(w, "%u pauses until %llu", r->id, (unsigned long long)r->paused_until);
    } else if (ends || w->alone == TB_NOBODY) {
        w->totals->cuts += !ends;
        cut_off(r, !ends);
        if (!ends) {
            tw_plan(w, w->now + w->session * 5 / 4, (tw_happening){.what = TW_PAUSE, .to = r->id, .number = 1});
        }
    }
}

bool tw_ambush_writes(tw_world *w, tw_client *c)
{
    if (!w->late_mail || w->now >= w->heal_at) {
        return true;
    }
    c->at = w->alone == TB_NOBODY ? c->at : w->alone;
    return w->alone != TB_NOBODY || chance_one_in(&w->spite, 8);
}

void tw_ambush_view(const tw_replica *r)
{
    tw_world *w = r->world;

    if ((w->ambush || w->late_mail) && w->views[r->epoch].primary == r->id && !chance_one_in(&w->spite, 3)) {
        tw_plan(w, w->now + chance_below(&w->spite, w->session / 2), (tw_happening){.what = TW_PAUSE, .to = r->id});
    }

    for (uint32_t i = 0; w->ambush && i < LETTERS_AT_ONCE; i++) {
        tw_letter *kept = &w->letters[chance_below(&w->spite, TW_LETTERS)];

        if (kept->data != NULL && kept->to == r->id && kept->epoch + VIEWS_LATER <= r->epoch && w->now < w->heal_at) {
            deliver(w, kept, chance_below(&w->spite, 4 * w->weather.delay));
        }
    }
}

void tw_ambush_heard(const tw_replica *by, uint32_t from)
{
    tw_world *w = by->world;
    tw_replica *r = &w->replicas[from];
    bool leads = w->views[by->epoch].primary == from;

    for (uint32_t i = 0; w->late_mail && leads && w->now < w->heal_at && i < TW_LETTERS; i++) {
        tw_letter *kept = &w->letters[i];

        if (kept->data != NULL && kept->from == from && kept->to == by->id && kept->epoch < by->epoch) {
            deliver(w, kept, 1);
        }
    }

    if (!w->ambush || w->now >= w->heal_at || r->core == NULL || r->disk.end == r->disk.durable ||
        !chance_one_in(&w->spite, CRASH_ONE_IN)) {
        return;
    }
    w->totals->crashes++;
    tw_crash(r, true);
    tw_plan(w, w->now + 1 + chance_below(&w->spite, BACK_AFTER),
            (tw_happening){.what = TW_START, .to = r->id, .life = r->life});
    for (uint32_t i = 0; i < w->client_count; i++) {
        w->clients[i].at = w->clients[i].op == NULL ? r->id : w->clients[i].at;
    }
}

void tw_ambush_end(tw_world *w)
{
    for (uint32_t i = 0; i < TW_LETTERS; i++) {
        free(w->letters[i].data);
    }
}
