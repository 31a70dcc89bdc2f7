/* What each way of writing this rank's part begins and ends with. */
#include "foundation/os/debug_log.h"
#include "foundation/os/detour.h"
#include "foundation/os/notify.h"
#include "rank/membership/transfer_meter.h"
#include "rank/snapshot/captured/parts.h"
#include "rank/snapshot/storage/storage.h"

#include "protocols/snapshot/store/report.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SCRUB_SHARES      8 /* snapshots that read all inherited blocks back between them */
#define LAST_SCRUB_BYTES  (UINT64_C(64) << 20)
#define LARGE_IMAGE_BYTES (UINT64_C(64) << 20) /* a smaller one is written in a tenth of a second */

static void path_of(const cairn_process *p, const stored_part *part, char path[CAIRN_PATH_BYTES])
{
    (void)cairn_store_located_path(path, cairn_storage_directory(p, part->level, part->number, path), part->process,
                                   part->location.host);
}

static bool is_last(const cairn_process *p)
{
    return p->checkpoint->stop_heard_at > 0.0;
}

static uint64_t state_bytes(const cut *c)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < c->state_count; i++) {
        bytes += c->states[i].bytes;
    }
    return bytes;
}

/* After the last snapshot before a stop, the state in memory can no longer repair a block. So that
 * one reads all back, but only as much as takes no time to speak of: a time limit may be near. */
static uint32_t scrub_shares(const cairn_process *p, const cut *c)
{
    return is_last(p) ? (uint32_t)(state_bytes(c) / LAST_SCRUB_BYTES) + 1 : SCRUB_SHARES;
}

static cairn_write_goal goal_of(const cairn_process *p)
{
    if (p->checkpoint->storage->space.is_short || p->checkpoint->storage->space.was_full) {
        return CAIRN_WRITE_SMALLEST;
    }
    return is_last(p) ? CAIRN_WRITE_FASTEST : CAIRN_WRITE_BALANCED;
}

static uint64_t image_bytes(const cut *c)
{
    const cairn_state *last = c->state_count > 0 ? &c->states[c->state_count - 1] : NULL;

    return last != NULL && last->kind == CAIRN_STATE_CAPTURED ? last->bytes : 0;
}

/* Linked files also hold outdated blocks, which can take the space of the next snapshot for good.
 * So by default parts are whole where space is short. But either kind may be the only one that
 * fits, so they alternate while attempts are refused. */
static bool is_incremental(const cairn_process *p, const cut *c)
{
    const checkpoint *own = p->checkpoint;

    if (own->storage->incremental != INCREMENTAL_WHERE_IT_PAYS) {
        return own->storage->incremental == INCREMENTAL_ALWAYS;
    }
    return image_bytes(c) >= LARGE_IMAGE_BYTES &&
           (goal_of(p) != CAIRN_WRITE_SMALLEST || own->copying.refusals_for_space % 2 == 1);
}

/* A part is based only on a file of the same name. So no two files of a snapshot share an older one,
 * and after a change of placement no file keeps those of many hosts from being freed. */
static bool choose_base(const cairn_process *p, part_writing *w)
{
    const storage *own = p->checkpoint->storage;
    const stored_part *base = &own->committed[w->part.level];

    if (!w->contents.incremental || base->number == 0 || base->process != p->self ||
        base->location.host != w->part.location.host) {
        return false;
    }
    path_of(p, base, w->base);
    w->part.generation = base->generation + 1;
    w->contents.scrub.count = scrub_shares(p, w->cut);
    w->contents.scrub.index = w->part.generation % w->contents.scrub.count;
    w->contents.scrub.damage = &w->damage;
    return true;
}

void cairn_writing_begin(cairn_process *p, part_writing *w, cut *c, uint32_t host)
{
    const checkpoint *own = p->checkpoint;

    *w = (part_writing){.cut = c,
                        .part = {.number = c->head.number,
                                 .process = p->self,
                                 .level = cairn_level_of(p, c->head.number),
                                 .location = {.host = host}},
                        .kept_local = {own->level.local, own->flush.number},
                        .contents = {.head = &c->head,
                                     .states = c->states,
                                     .state_count = c->state_count,
                                     .message_count = c->node_count,
                                     .goal = goal_of(p),
                                     .incremental = is_incremental(p, c),
                                     .needs_half = own->storage->incremental == INCREMENTAL_WHERE_IT_PAYS}};
    memcpy(w->part.run, p->run, sizeof w->part.run);
    w->reserve = cairn_storage_reserve(p);
    if (w->part.level != CAIRN_LEVEL_MEMORY) {
        w->reserve = own->storage->space.reserve;
        path_of(p, &w->part, w->path);
        w->contents.base = choose_base(p, w) ? w->base : NULL;
        cairn_transfer_saves(c->head.number, state_bytes(c), c->recorded_at);
    }
    c->writing = true;
}

/* The files that a part refers to must be durable first: a part that has its name may be restored. */
static cairn_status sync_captured(const cairn_process *p, const cut *c, cairn_error *error)
{
    const struct captured *captured = p->checkpoint->captured;
    const cairn_file_hooks *files = p->checkpoint->files;

    if (captured == NULL && files == NULL) {
        return CAIRN_OK;
    }
    if (atomic_load(&c->unwanted)) {
        return CAIRN_E_STOPPED;
    }
    return captured != NULL ? captured->hooks->sync(captured->context, error) : files->sync(error);
}

/* The first sync of a transparent program copies its libraries to DIR. */
cairn_status cairn_writing_sync(cairn_process *p, const part_writing *w, cairn_error *error)
{
    cairn_reserve_guard(&w->reserve);
    const cairn_status status = sync_captured(p, w->cut, error);

    cairn_reserve_guard(NULL);
    if (status == CAIRN_OK && w->part.level == CAIRN_LEVEL_LOCAL) {
        cairn_local_sweep(p, w->part.number, w->kept_local[0], w->kept_local[1]);
    }
    return status;
}

/* Small jobs keep format 1, which users' scripts read. It has counters for all peers, and a seal
 * that could cover an image only by reading it back. */
bool cairn_writing_is_indexed(const cairn_process *p, const part_writing *w)
{
    for (size_t i = 0; i < w->cut->state_count; i++) {
        if (w->cut->states[i].kind == CAIRN_STATE_CAPTURED) {
            return true;
        }
    }
    return p->checkpoint->storage->has_host_files || w->contents.incremental ||
           w->cut->head.count > CAIRN_SMALL_JOB_MAX;
}

void cairn_writing_check_launch(cairn_process *p)
{
    if (!p->checkpoint->storage->trusts_attributes || cairn_is_superseded(p)) {
        cairn_end_if_superseded(p);
    }
}

cairn_status cairn_writing_prepare(cairn_process *p, part_writing *w, cairn_error *error)
{
    if (w->part.level == CAIRN_LEVEL_LOCAL && cairn_local_claim(p, true, error) != CAIRN_OK) {
        return error->status;
    }
    w->contents.messages = w->messages = cairn_cut_messages(w->cut);
    return w->messages != NULL ? CAIRN_OK
                               : cairn_fail(error, CAIRN_E_NOMEM, "%zu messages in flight", w->cut->node_count);
}

bool cairn_writing_is_wanted(const cairn_process *p, const part_writing *w)
{
    return w->cut == p->checkpoint->cut && !w->cut->dead;
}

/* Damage is always reported, and other causes once. Snapshots that are flushed to DIR may have
 * displaced the base there, which is no fault. Nor is a lack of hard links, unless the user has
 * asked for incremental snapshots. */
static void warn_of_rewrite(cairn_process *p, const part_writing *w)
{
    const cairn_error *warning = w->damage.status != CAIRN_OK ? &w->damage : &w->outcome.warning;
    storage *own = p->checkpoint->storage;

    if (own->incremental != INCREMENTAL_ALWAYS && warning != &w->damage && warning->status != CAIRN_OK &&
        warning->status != CAIRN_E_CORRUPT && warning->status != CAIRN_E_NOT_FOUND) {
        own->incremental = INCREMENTAL_NEVER;
    } else if (warning->status != CAIRN_OK && (!own->has_warned || warning == &w->damage) &&
               (warning->status != CAIRN_E_NOT_FOUND || p->checkpoint->flush.interval < 0.0)) {
        own->has_warned = true;
        cairn_notify(CAIRN_NOTE, "rank %" PRIu32 ": snapshot %" PRIu64 ": unchanged blocks were written again: %s",
                     p->self, w->part.number, warning->text);
    }
}

static bool report_part(cairn_process *p, part_writing *w)
{
    const cut *c = w->cut;
    cairn_pack bytes = {0};

    w->part.location.seal = w->outcome.seal;
    cairn_report_pack(&bytes, &(cairn_part_report){.location = w->part.location,
                                                   .head = &c->head,
                                                   .states = c->states,
                                                   .state_count = c->state_count,
                                                   .messages = c->node_count});
    const bool is_packed = cairn_pack_ok(&bytes);

    if (is_packed) {
        p->checkpoint->storage->written = w->part;
        p->checkpoint->stats.bytes = w->outcome.written_bytes;
        warn_of_rewrite(p, w);
        cairn_result_part(p, c, bytes.data, bytes.bytes, cairn_cut_checksum(c));
    }
    free(bytes.data);
    return is_packed;
}

void cairn_writing_end(cairn_process *p, part_writing *w, cairn_status status, const cairn_error *error)
{
    free(w->messages);
    w->messages = NULL;
    w->cut->writing = false;
    if (!cairn_writing_is_wanted(p, w)) {
        cairn_cut_recycle(p, w->cut);
    } else if (status != CAIRN_OK || (w->part.level != CAIRN_LEVEL_MEMORY && !report_part(p, w))) {
        CAIRN_DEBUG(DEBUG_SNAPSHOT, "this rank cannot write its part of snapshot %" PRIu64 ": %s", w->part.number,
                    status != CAIRN_OK ? error->text : "out of memory");
        if (!cairn_detour_check(NULL)) { /* the supervisor warns of a lost DIR */
            cairn_notify(cairn_cut_failure_level(status), "rank %" PRIu32 ": snapshot %" PRIu64 " not written: %s",
                         p->self, w->part.number, status != CAIRN_OK ? error->text : "out of memory");
        }
        p->checkpoint->storage->space.was_full |= status == CAIRN_E_FULL;
        cairn_result_put(p, status == CAIRN_E_FULL ? RESULT_NO_SPACE : RESULT_PART, w->part.number, false);
    }
}
