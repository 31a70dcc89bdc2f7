/* Processes, their disks and clocks, and what happens next. */
#include "world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { EVENTS_MOST = 400000, PROBE_EVERY = 6000, IMAGE_EVERY = 60000 };

/* --- what is told --------------------------------------------------------------------------------- */

void tw_fail(tw_world *w, const char *property, const char *format, ...)
{
    va_list arguments;

    if (w->outcome->broken != NULL) {
        return;
    }
    w->outcome->broken = property;
    va_start(arguments, format);
    (void)vsnprintf(w->outcome->detail, sizeof w->outcome->detail, format, arguments);
    va_end(arguments);
    tw_say(w, "BROKEN %s: %s", property, w->outcome->detail);
}

void tw_say(tw_world *w, const char *format, ...)
{
    va_list arguments;

    if (w->trace != NULL) {
        fprintf(w->trace, "%9" PRIu64 " ", w->now);
        va_start(arguments, format);
        (void)vfprintf(w->trace, format, arguments);
        va_end(arguments);
        fputc('\n', w->trace);
    }
}

static void note(tw_world *w, uint64_t what)
{
    w->outcome->digest = (w->outcome->digest ^ what) * 0x100000001b3U + (w->now << 20);
}

/* --- time ----------------------------------------------------------------------------------------- */

void tw_plan(tw_world *w, uint64_t time, tw_happening what)
{
    agenda_plan(&w->agenda, time > w->now ? time : w->now, &what);
}

uint64_t tw_local(const tw_replica *r)
{
    uint64_t now = r->world->now;

    return r->offset + now + (uint64_t)((int64_t)now * r->ppm / 1000000);
}

/* The first moment at which its clock shows this, or a little later. */
static uint64_t real_time(const tw_replica *r, uint64_t local)
{
    uint64_t since = local > r->offset ? local - r->offset : 0;

    return since + (uint64_t)((int64_t)since * -r->ppm / (1000000 + r->ppm)) + 2;
}

void tw_look(tw_replica *r)
{
    tw_world *w = r->world;
    const char *broken = "";
    tb_stats stats;
    uint64_t due;

    if (!w->core->check(r->core, &broken)) {
        tw_fail(w, "invariant", "replica %" PRIu32 ": %s", r->id, broken);
    }
    if (w->mode == TB_PRIMARY_LAZY) {
        w->core->stats(r->core, &stats);
        w->untold = w->untold || stats.lost > r->told;
    }
    due = w->core->next_tick(r->core);
    if (due != UINT64_MAX) {
        due = real_time(r, due);
        due = due > w->now ? due : w->now + 1;
        if (due < r->tick_at || r->tick_at <= w->now) {
            r->tick_at = due;
            tw_plan(w, due, (tw_happening){.what = TW_TICK, .to = r->id, .life = r->life, .number = due});
        }
    }
}

static void used(tw_replica *r, bool well)
{
    if (!well) {
        tw_fail(r->world, "memory", "replica %" PRIu32 " says that it had too little", r->id);
        return;
    }
    tw_look(r);
}

/* --- disks ---------------------------------------------------------------------------------------- */

static uint64_t disk_time(tw_world *w)
{
    return w->weather.disk / 2 + chance_below(&w->random, w->weather.disk + 1);
}

static void begin_sync(tw_replica *r)
{
    r->disk.syncing = r->disk.end;
    tw_plan(r->world, r->world->now + disk_time(r->world),
            (tw_happening){.what = TW_WRITTEN, .to = r->id, .life = r->life});
}

static uint64_t append(tw_disk *d, const void *record, size_t bytes)
{
    tw_record *place;

    d->records = sim_grow(d->records, &d->room, d->end - d->begin + 1, sizeof *d->records);
    place = &d->records[d->end++ - d->begin];
    place->bytes = bytes;
    place->data = malloc(bytes + 1);
    if (place->data == NULL) {
        abort();
    }
    memcpy(place->data, record, bytes);
    return d->end - d->life;
}

bool tw_is_synced(tw_replica *r)
{
    tw_disk *d = &r->disk;

    d->awaited = d->end;
    if (d->syncing == 0 && d->durable < d->end) {
        begin_sync(r);
    }
    return d->durable == d->end;
}

static uint64_t log_record(void *context, const void *record, size_t bytes)
{
    tw_replica *r = context;
    uint64_t number = append(&r->disk, record, bytes);

    (void)tw_is_synced(r);
    return number;
}

static uint64_t log_late(void *context, const void *record, size_t bytes)
{
    tw_replica *r = context;

    if (!r->disk.late) {
        r->disk.late = true;
        tw_plan(r->world, r->world->now + r->world->weather.late,
                (tw_happening){.what = TW_SYNC, .to = r->id, .life = r->life});
    }
    return append(&r->disk, record, bytes);
}

static void written(tw_replica *r)
{
    tw_disk *d = &r->disk;
    uint64_t upto = d->syncing;

    d->durable = upto > d->durable ? upto : d->durable;
    d->syncing = 0;
    if (d->awaited > upto) {
        begin_sync(r);
    }
    used(r, r->world->core->durable(r->core, upto - d->life, tw_local(r)));
}

static void drop_records(tw_disk *d, uint64_t before)
{
    uint64_t count = before > d->begin ? before - d->begin : 0;

    for (uint64_t i = 0; i < count; i++) {
        free(d->records[i].data);
    }
    if (count > 0) {
        memmove(d->records, d->records + count, (d->end - before) * sizeof *d->records);
        d->begin = before;
    }
}

static void begin_image(tw_replica *r)
{
    tw_disk *d = &r->disk;
    cairn_status status;

    if (d->imaging) {
        return;
    }
    d->next_image.bytes = 0;
    status = r->world->core->save(r->core, &d->next_image);
    if (status != CAIRN_OK || !cairn_pack_ok(&d->next_image)) {
        tw_fail(r->world, "image", "replica %" PRIu32 " cannot save: status %d", r->id, (int)status);
        return;
    }
    d->next_begin = d->end;
    d->imaging = true;
    tw_plan(r->world, r->world->now + 3 * disk_time(r->world),
            (tw_happening){.what = TW_IMAGED, .to = r->id, .life = r->life});
}

static void imaged(tw_replica *r)
{
    tw_disk *d = &r->disk;
    cairn_pack old = d->image;

    d->image = d->next_image;
    d->next_image = old;
    drop_records(d, d->next_begin);
    d->imaging = false;
    r->world->totals->images++;
    tw_say(r->world, "%" PRIu32 " has an image", r->id);
}

/* --- processes ------------------------------------------------------------------------------------ */

static void restore(tw_replica *r)
{
    tw_world *w = r->world;
    tw_disk *d = &r->disk;
    cairn_status status = CAIRN_OK;

    if (d->image.bytes > 0) {
        status = w->core->load(r->core, d->image.data, d->image.bytes);
    }
    for (uint64_t i = 0; i < d->end - d->begin && status == CAIRN_OK; i++) {
        status = w->core->redo(r->core, d->records[i].data, d->records[i].bytes);
    }
    if (status != CAIRN_OK) {
        tw_fail(w, "redo", "replica %" PRIu32 " does not take what it had written: %s", r->id,
                cairn_status_text(status));
    } else if (w->core->position(r->core) < r->position) {
        tw_fail(w, "durable", "replica %" PRIu32 " had said that it was further than it is after a crash", r->id);
    }
}

void tw_start(tw_replica *r)
{
    tw_world *w = r->world;
    tb_options options = w->options;

    options.self = r->id;
    options.generation = r->generation;
    options.seed = chance_draw(&w->random);
    r->life++;
    r->epoch = 0;
    r->joined = false;
    r->tick_at = 0;
    r->told = 0;
    r->disk.life = r->disk.durable = r->disk.end;
    r->disk.syncing = r->disk.awaited = 0;
    r->disk.late = r->disk.imaging = false;
    memset(r->caught_up, 0, sizeof r->caught_up);
    if (w->weather.jumps) {
        r->offset = chance_below(&w->random, 1000000);
    }
    r->host = (tb_host){.context = r, .send = tw_send, .log = log_record, .answer = tw_answer, .lost = tw_lost};
    r->host.caught_up = tw_caught_up;
    r->host.log_late = log_late;
    r->core = w->core->open(&options, &r->host);
    if (r->core == NULL) {
        abort();
    }
    tw_say(w, "%" PRIu32 " begins, with %s and %" PRIu64 " records", r->id,
           r->disk.image.bytes > 0 ? "an image" : "no image", r->disk.end - r->disk.begin);
    restore(r);
    tw_look(r);
    tw_renew(r);
}

/* Others choose a primary by it (steward.h). */
static bool has_position(const tw_world *w)
{
    return w->mode == TB_PRIMARY_LAZY;
}

/* Of what was not durable some first records are on disk all the same. */
void tw_crash(tw_replica *r, bool all)
{
    tw_disk *d = &r->disk;
    uint64_t durable = d->durable > d->begin ? d->durable : d->begin; /* what an image has is there, too */
    uint64_t kept = durable + (all ? 0 : chance_below(&r->world->random, d->end - durable + 1));

    r->position = has_position(r->world) ? r->world->core->position(r->core) : 0;
    r->world->core->close(r->core);
    r->core = NULL;
    r->life++;
    for (uint64_t i = kept; i < d->end; i++) {
        free(d->records[i - d->begin].data);
    }
    tw_say(r->world, "%" PRIu32 " crashes, and loses %" PRIu64 " records", r->id, d->end - kept);
    d->end = kept;
    r->paused_until = 0;
}

void tw_lose_disk(tw_replica *r)
{
    drop_records(&r->disk, r->disk.end);
    r->disk.image.bytes = 0;
    r->disk.durable = r->disk.end;
    r->position = 0;
    r->generation++;
    tw_say(r->world, "%" PRIu32 " loses its disk", r->id);
}

/* --- what happens --------------------------------------------------------------------------------- */

static void step_replica(tw_replica *r, tw_happening *h)
{
    const tb_core *core = r->world->core;

    switch (h->what) {
    case TW_ARRIVE:
        used(r, core->message(r->core, h->from, h->data, h->bytes, tw_local(r)));
        tw_ambush_heard(r, h->from);
        break;
    case TW_TICK:
        if (h->number == r->tick_at) {
            r->tick_at = 0;
            used(r, core->tick(r->core, tw_local(r)));
        }
        break;
    case TW_WRITTEN:
        written(r);
        break;
    case TW_SYNC:
        r->disk.late = false;
        (void)tw_is_synced(r);
        break;
    case TW_IMAGED:
        imaged(r);
        break;
    case TW_RENEW:
        tw_renew(r);
        break;
    case TW_LEASE:
        tw_adopt(r, h->from);
        r->joined = true;
        core->lease(r->core, h->number);
        tw_look(r);
        break;
    case TW_NOTICE:
        tw_adopt(r, h->number);
        break;
    case TW_ASK:
        tw_ask(r->world, h);
        tw_look(r);
        break;
    default:
        abort();
    }
}

/* Of a process: what is for an older life is dropped, and a paused one does it later. */
static void happen_there(tw_world *w, tw_happening *h)
{
    tw_replica *r = &w->replicas[h->to];

    if (r->core == NULL || (h->what != TW_ARRIVE && h->life != r->life)) {
        return;
    }
    if (r->paused_until > w->now) {
        tw_plan(w, r->paused_until, *h);
        h->data = NULL;
        return;
    }
    step_replica(r, h);
}

static void probe(tw_world *w)
{
    tw_replica *r = &w->replicas[chance_below(&w->random, w->count)];

    w->done = w->now > w->stop_at && tw_is_quiet(w) && tw_is_settled(w);
    if (r->core != NULL && r->paused_until <= w->now) {
        tw_probe(r);
        if (chance_one_in(&w->random, IMAGE_EVERY / PROBE_EVERY)) {
            begin_image(r);
        }
    }
    tw_plan(w, w->now + PROBE_EVERY, (tw_happening){.what = TW_PROBE});
}

static void happen(tw_world *w, tw_happening *h)
{
    note(w, (uint64_t)h->what * 31 + h->to + h->bytes);
    switch (h->what) {
    case TW_START:
        if (w->replicas[h->to].core == NULL && h->life == w->replicas[h->to].life) {
            tw_start(&w->replicas[h->to]);
        }
        break;
    case TW_STORE:
        tw_store(w, h);
        break;
    case TW_CLIENT:
        tw_client_wakes(w, h);
        break;
    case TW_FAULT:
        tw_fault(w);
        break;
    case TW_HEAL:
        tw_heal(w);
        break;
    case TW_PAUSE:
        tw_ambush_primary(&w->replicas[h->to], h->number != 0);
        break;
    case TW_PROBE:
        probe(w);
        break;
    default:
        happen_there(w, h);
    }
    free(h->data);
}

static bool goes_on(tw_world *w, uint64_t events)
{
    if (w->outcome->broken != NULL || w->done) {
        return false;
    }
    if (events == EVENTS_MOST || w->now > w->end_at) {
        tw_fail(w, "live", "clients %s, and copies %s", tw_is_quiet(w) ? "have their answers" : "wait",
                tw_is_settled(w) ? "are equal" : "differ");
        return false;
    }
    return true;
}

static void end(tw_world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        tw_replica *r = &w->replicas[i];

        w->core->close(r->core);
        drop_records(&r->disk, r->disk.end);
        free(r->disk.records);
        free(r->disk.image.data);
        free(r->disk.next_image.data);
    }
    while (w->agenda.count > 0) {
        tw_happening h;

        (void)agenda_take(&w->agenda, &h);
        free(h.data);
    }
    agenda_free(&w->agenda);
    tw_ambush_end(w);
}

void tw_run(tw_world *w, uint64_t seed)
{
    uint64_t events = 0;

    w->random = chance_begin(seed);
    w->agenda.item_bytes = sizeof(tw_happening);
    tw_ambush_begin(w, seed);
    tw_draw(w);
    for (uint32_t i = 0; i < w->count; i++) {
        tw_start(&w->replicas[i]);
    }
    while (goes_on(w, events)) {
        tw_happening h;

        w->now = agenda_take(&w->agenda, &h);
        events++;
        happen(w, &h);
    }
    if (w->outcome->broken == NULL) {
        tw_judge(w);
    }
    w->totals->events += events;
    end(w);
}
