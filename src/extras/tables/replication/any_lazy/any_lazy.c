/* A lazy table that any member writes to, with dotted version vectors (merge.h has the papers, and what
 * becomes of values of one key). A member answers a write when its own log has it, and tells the others
 * later. Nobody waits for anybody, so each side of a cut goes on; afterwards all become equal.
 *
 * The rules:
 *   1. A write has a dot: its replica, the generation of its disk, and a number. Numbers follow a hybrid
 *      logical clock: after all that the replica and its client had seen, and near the fastest
 *      process's clock.
 *   2. A write is in the table, is told and is answered when it is durable here.
 *   3. Each member takes the writes of one replica in their order. So one number for each replica, its
 *      version vector, says what it has.
 *   4. From time to time each member says its vector. Who sees that another one lacks something,
 *      and has got no further since its last word, sends just that, once for each round trip. A
 *      member that lacks what nobody keeps any more merges a copy of the table.
 *   5. A write is kept until all members have it, and so is a delete's mark (TB_LAST). A member that is
 *      gone for good has to be taken out of the view, or this does not end. An image leaves out
 *      kept writes that are far longer than the table (image.c).
 *   6. Nobody waits for another member's disk. It logs others' writes late, and says two vectors: what
 *      is in its table, so that it is not sent again, and what is durable, which counts for rule 5. A
 *      member that joins does not wait.
 *
 * What is there afterwards: a write that was answered, unless the disk is lost that it was answered
 * from. Then what another member had received is there; if all die with that disk, what another one
 * had on disk.
 *
 * Always true:
 *   exact     what the vector covers is in the table, or was replaced, by a write that it covers too
 *   own       nobody has a write that its replica could still lose by a crash
 *   no return a value that was replaced or deleted does not come back
 *
 * Messages: n - 1 for a batch, none of them before the answer; a word for each other member every
 * `again` microseconds.
 *
 * Its weak side: a write that is asked for again at another member, before that has heard of it, is done
 * twice. Equal values of one key are shown once, but a counter counts both. And of TB_LAST, what others
 * drop while its own replica is away so long that it needs a copy is not told. */
#include "extras/tables/replication/any_lazy/parts.h"

/* --- log, clock and messages --- */

uint64_t al_next_number(tb_replica *r)
{
    uint64_t time = r->now + r->ahead;

    r->table.clock = time > r->table.clock ? time : r->table.clock + 1;
    return r->table.clock;
}

bool al_log(tb_replica *r, const void *data, size_t bytes, const tb_dot *dot)
{
    bool own = dot->id == r->options.self && dot->generation == r->options.generation;
    al_pending pending = {.dot = *dot};

    r->stats.records++;
    pending.record =
        own ? r->host.log(r->host.context, data, bytes) : tb_log_shipped(&r->host, r->joining, data, bytes);
    return tb_queue_add(&r->pending, &pending, sizeof pending);
}

void al_begin_message(const tb_replica *r, int kind, cairn_pack *pack)
{
    pack->bytes = 0;
    cairn_pack_u8(pack, (uint8_t)kind);
    cairn_pack_u64(pack, r->view.epoch);
    cairn_pack_u64(pack, r->now + r->ahead > r->table.clock ? r->now + r->ahead : r->table.clock);
}

cairn_pack al_message(const tb_replica *r, int kind)
{
    cairn_pack pack = {0};

    al_begin_message(r, kind, &pack);
    return pack;
}

/* --- events --- */

static bool view(tb_replica *r, const tb_view *view, uint64_t now)
{
    r->now = now;
    if (view->epoch <= r->view.epoch) {
        return true;
    }
    r->lacked_known = false;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        al_end_peer(&r->peers[i]);
    }
    r->view = *view;
    r->member = r->joining = false;
    r->peer_count = 0;
    for (uint32_t i = 0; i < view->count; i++) {
        const tb_member *m = &view->members[i];

        if (m->id == r->options.self) {
            r->member = m->generation == r->options.generation;
            r->joining = m->joining;
        } else {
            r->peers[r->peer_count++] = (al_peer){.id = m->id, .generation = m->generation, .joining = m->joining};
        }
    }
    r->peer_count = r->member ? r->peer_count : 0;
    r->copy_from = TB_NOBODY;
    tb_copy_in_end(&r->copy);
    r->ship_at = r->word_at = now;
    return al_kept_of(&r->table, &(tb_dot){r->options.self, r->options.generation, 0}) != NULL;
}

static void lease(tb_replica *r, uint64_t until)
{
    (void)r, (void)until; /* each side of a cut goes on */
}

static bool hear(tb_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    int kind = cairn_unpack_u8(&in);
    uint64_t epoch = cairn_unpack_u64(&in);
    uint64_t clock = cairn_unpack_u64(&in);

    r->now = now;
    r->lacked_known = false;
    if (in.bad || epoch != r->view.epoch || clock >> (AL_NUMBER_BITS - 1) != 0) {
        return true;
    }
    r->ahead = clock > now + r->ahead ? clock - now : r->ahead;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == from) {
            return al_hear(r, &r->peers[i], kind, &in);
        }
    }
    return true;
}

/* Own writes up to this one are in the table now. */
static bool apply_own(tb_replica *r, uint64_t number)
{
    const tb_dot own = {r->options.self, r->options.generation, number};
    const al_kept *kept = al_kept_of(&r->table, &own);
    size_t at = kept == NULL ? 0 : al_after(kept, tb_vector_of(&r->table.have, own.id, own.generation));
    bool good = kept != NULL;

    for (; good && at < kept->records.count; at++) {
        const al_record *record = tb_queue_at(&kept->records, at, sizeof(al_record));
        al_write write;

        if (record->number > number) {
            break;
        }
        good = al_write_read(record->data, record->bytes, &write) && al_apply(&r->table, &write);
        al_write_end(&write);
    }
    return good;
}

static bool durable(tb_replica *r, uint64_t number, uint64_t now)
{
    uint64_t own = 0;
    bool good = true;

    r->now = now;
    r->lacked_known = false;
    while (good && r->pending.count > 0) {
        al_pending pending = *(al_pending *)tb_queue_at(&r->pending, 0, sizeof(al_pending));

        if (pending.record > number) {
            break;
        }
        tb_queue_drop(&r->pending);
        if (pending.dot.number == 0) {
            for (uint32_t i = 0; good && i < r->copied.count; i++) {
                good = tb_vector_raise(&r->durable, &r->copied.dots[i]);
            }
            r->copied.count = 0;
        } else {
            good = tb_vector_raise(&r->durable, &pending.dot);
        }
        if (pending.dot.id == r->options.self && pending.dot.generation == r->options.generation) {
            own = pending.dot.number;
        }
    }
    good = good && (own == 0 || apply_own(r, own));
    if (r->peer_count == 0) { /* else when the others say what they have */
        al_forget_old(r);
    }
    al_answer_writes(r);
    return good && al_answer_reads(r);
}

static bool tick(tb_replica *r, uint64_t now)
{
    r->now = now;
    return al_tick(r);
}

/* --- life --- */

/* Each value that was dropped is told by the replica that it was written to. A replica that lost
 * its disk tells nothing of the writes from before. It may hear one of them after the write that
 * replaced it on purpose, and cannot tell that from a conflict. */
static void tell_dropped(void *context, const al_entry *entry, const tb_part *part)
{
    tb_replica *r = context;
    tb_loss loss = {.why = "newer", .epoch = r->view.epoch, .version = {part->dot.number, part->dot.id}};

    if (part->dot.id != r->options.self || part->kind != TB_VALUE || r->view.epoch == 0) {
        return; /* while the log is read again there is no view: it was told before */
    }
    if (part->dot.generation != r->options.generation) {
        return;
    }
    r->stats.dropped++;
    loss.write = (tb_write){.kind = TB_PUT,
                            .key = entry->entry.key,
                            .key_bytes = entry->entry.key_bytes,
                            .value = part->data,
                            .bytes = part->bytes};
    r->host.lost(r->host.context, &loss);
}

static void tell_split(void *context, const al_entry *entry)
{
    const tb_replica *r = context;

    r->host.siblings(r->host.context, entry->entry.key, entry->entry.key_bytes);
}

static void close_it(tb_replica *r)
{
    if (r == NULL) {
        return;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        al_end_peer(&r->peers[i]);
    }
    tb_waiting_free(&r->waiting);
    al_free(&r->table);
    tb_copy_in_end(&r->copy);
    free(r->durable.dots);
    free(r->copied.dots);
    free(r->pending.items);
    free(r->context.data);
    free(r->record.data);
    free(r->replaced.dots);
    free(r->batch.data);
    free(r);
}

static tb_replica *open_it(const tb_options *options, const tb_host *host)
{
    tb_replica *r = calloc(1, sizeof(tb_replica));

    if (r != NULL) {
        r->options = *options;
        r->options.merge = options->merge == 0 ? TB_SIBLINGS : options->merge;
        r->options.ship = options->ship == 0 ? 10000 : options->ship;
        r->options.again = options->again == 0 ? 50000 : options->again;
        r->host = *host;
        r->table = (al_table){.rule = r->options.merge,
                              .drop = tell_dropped,
                              .split = host->siblings == NULL ? NULL : tell_split,
                              .context = r};
        r->copy_from = TB_NOBODY;
    }
    return r;
}

/* What was read back is durable. */
static cairn_status settle(tb_replica *r)
{
    for (uint32_t i = 0; i < r->table.have.count; i++) {
        if (!tb_vector_raise(&r->durable, &r->table.have.dots[i])) {
            return CAIRN_E_NOMEM;
        }
    }
    r->last = tb_vector_of(&r->table.have, r->options.self, r->options.generation);
    return CAIRN_OK;
}

static cairn_status load(tb_replica *r, const void *image, size_t bytes)
{
    cairn_status status = r->table.have.count == 0 ? al_image_load(&r->table, image, bytes) : CAIRN_E_STATE;

    if (status == CAIRN_OK && !apply_own(r, UINT64_MAX)) {
        status = CAIRN_E_NOMEM;
    }
    return status == CAIRN_OK ? settle(r) : status;
}

static cairn_status redo_piece(tb_replica *r, cairn_unpack *in)
{
    al_table other = {.rule = r->options.merge};
    cairn_status status = CAIRN_OK;

    if (!tb_copy_in_add(&r->copy, in, true)) {
        return in->bad ? CAIRN_E_CORRUPT : CAIRN_E_NOMEM;
    }
    if (r->copy.at < r->copy.bytes) {
        return CAIRN_OK;
    }
    status = al_image_load(&other, r->copy.data, r->copy.bytes);
    if (status == CAIRN_OK && !al_merge(&r->table, &other)) {
        status = CAIRN_E_NOMEM;
    }
    al_free(&other);
    tb_copy_in_end(&r->copy);
    return status;
}

static cairn_status redo(tb_replica *r, const void *record, size_t bytes)
{
    cairn_unpack in = {.data = record, .bytes = bytes};
    cairn_status status = CAIRN_E_CORRUPT;
    al_write write = {0};

    if (cairn_unpack_u8(&in) == AL_PIECE) {
        status = redo_piece(r, &in);
    } else if (al_write_read(record, bytes, &write) &&
               write.before <= tb_vector_of(&r->table.have, write.dot.id, write.dot.generation)) {
        bool good = tb_vector_has(&r->table.have, &write.dot) ||
                    (al_keep(&r->table, &write, record, bytes) && al_apply(&r->table, &write));

        status = good ? CAIRN_OK : CAIRN_E_NOMEM;
    }
    al_write_end(&write);
    return status == CAIRN_OK ? settle(r) : status;
}

static cairn_status save(tb_replica *r, cairn_pack *pack)
{
    return al_image(&r->table, true, pack) ? CAIRN_OK : CAIRN_E_NOMEM;
}

static uint64_t position(const tb_replica *r)
{
    return r->table.clock;
}

static uint64_t digest(const tb_replica *r)
{
    return al_digest(&r->table);
}

static void stats(const tb_replica *r, tb_stats *out)
{
    *out = r->stats;
    out->keys = r->table.keys;
    out->tombstones = r->table.tombstones;
    out->behind = 0;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        out->behind += !tb_vector_covers(&r->table.have, &r->peers[i].have);
    }
}

static bool check(const tb_replica *r, const char **broken)
{
    if (!al_table_check(&r->table, broken)) {
        return false;
    }
    if (!tb_vector_covers(&r->table.have, &r->durable)) {
        *broken = "a write is durable that is not in the table";
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        uint64_t there = tb_vector_of(&r->peers[i].have, r->options.self, r->options.generation);

        if (there > tb_vector_of(&r->durable, r->options.self, r->options.generation)) {
            *broken = "a member has a write that its own replica may lose";
        }
    }
    return *broken == NULL;
}

const tb_core tb_any_lazy = {
    .name = "lazy, any copy",
    .open = open_it,
    .close = close_it,
    .load = load,
    .redo = redo,
    .save = save,
    .view = view,
    .lease = lease,
    .message = hear,
    .durable = durable,
    .tick = tick,
    .next_tick = al_next_tick,
    .ask = al_ask,
    .forget = al_forget,
    .position = position,
    .digest = digest,
    .stats = stats,
    .check = check,
};
