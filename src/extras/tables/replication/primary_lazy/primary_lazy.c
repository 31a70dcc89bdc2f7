/* A lazy primary copy: log shipping, as PostgreSQL's streaming replication and Redis do it, with
 * PacificA's views (MSR-TR-2008-25). The primary answers a write when its own log has it, and ships
 * batches to the other members. So a failover may lose acknowledged writes: always the last ones, and
 * each of them is told.
 *
 * The rules:
 *   1. The primary numbers all changes. It ships a record only when that is durable here.
 *   2. A primary's first record begins its epoch (PL_BEGIN). An epoch and a number name one record.
 *   3. A member takes the next record only. Before the first one of an epoch it learns the primary's
 *      epochs (START), and takes back what it has beyond their common part. Those are the losses.
 *   4. A member that lacks more than is kept gets a copy of the table.
 *   5. A write is answered within the lease only, and after it is durable.
 *   6. Nobody waits for another member's disk. It logs late what was shipped to it, and says both what
 *      it has received, from which the primary goes on, and what is durable, up to which the primary
 *      may forget. A member that joins does not wait, since it counts from the next view on.
 *
 * What is there afterwards:
 *   the primary's process dies   what another member had received: the new primary is the one that has
 *                                most on disk, and all write what they have before they are compared
 *   all processes die at once    every write that was answered, on the primary's disk
 *   the primary's disk is lost   what another member had received; if all die with it, what another
 *                                one had on disk
 *
 * Always true:
 *   prefix    a member's order is a prefix of the primary's, once it has heard START
 *   one place an epoch and a number name the same record at all replicas
 *   durable   no member has a record that the primary could still lose by a crash, and none says of
 *             a record that it is durable before it is
 *   told      a record that is taken back is told by host.lost before the log forgets it. If more than
 *             TB_MOST_BYTES are, only the newest value of a key is: the others are counted
 *
 * Messages: 2(n - 1) for a batch, however many writes are in it; an empty one for each member every
 * `again` microseconds, from which the members know how old their table is. */
#include "extras/tables/replication/primary_lazy/parts.h"

#define NUMBER_BITS 40 /* of a position; the epoch is above */

/* --- log and messages --- */

void pl_begin_message(const tb_replica *r, int kind, cairn_pack *pack)
{
    pack->bytes = 0;
    cairn_pack_u8(pack, (uint8_t)kind);
    cairn_pack_u64(pack, r->view.epoch);
}

cairn_pack pl_message(const tb_replica *r, int kind)
{
    cairn_pack pack = {0};

    pl_begin_message(r, kind, &pack);
    return pack;
}

uint64_t pl_log_part(tb_replica *r, const void *data, size_t bytes)
{
    r->stats.records++;
    return r->host.log(r->host.context, data, bytes);
}

static bool await(tb_replica *r, uint64_t record, uint64_t number)
{
    return tb_queue_add(&r->pending, &(pl_pending){record, number}, sizeof(pl_pending));
}

bool pl_log(tb_replica *r, const void *data, size_t bytes, uint64_t number)
{
    return await(r, pl_log_part(r, data, bytes), number);
}

bool pl_log_shipped(tb_replica *r, const void *data, size_t bytes, uint64_t number)
{
    r->stats.records++;
    return await(r, tb_log_shipped(&r->host, r->joining, data, bytes), number);
}

/* --- views --- */

static bool log_begin(tb_replica *r)
{
    cairn_pack pack = {0};
    uint64_t number = r->order.last + 1;
    bool good = false;

    cairn_pack_u8(&pack, PL_BEGIN);
    cairn_pack_u64(&pack, number);
    cairn_pack_u64(&pack, r->view.epoch);
    cairn_pack_u32(&pack, r->options.self);
    cairn_pack_u64(&pack, 0);
    cairn_pack_u64(&pack, 0);
    cairn_pack_u32(&pack, CAIRN_OK);
    cairn_pack_u32(&pack, 0);
    good =
        cairn_pack_ok(&pack) && pl_append(&r->order, pack.data, pack.bytes) && pl_log(r, pack.data, pack.bytes, number);
    free(pack.data);
    return good;
}

static bool lead(tb_replica *r)
{
    r->peer_count = 0;
    for (uint32_t i = 0; i < r->view.count; i++) {
        const tb_member *member = &r->view.members[i];

        if (member->id != r->options.self) {
            r->peers[r->peer_count++] = (pl_peer){.id = member->id, .joining = member->joining};
        }
    }
    r->mark = UINT64_MAX;
    r->mark_at = r->ship_at = r->now;
    /* After a restart within this view its epoch has begun already. */
    return pl_epoch_of(&r->order, r->order.last) == r->view.epoch || log_begin(r);
}

static bool view(tb_replica *r, const tb_view *view, uint64_t now)
{
    bool led = r->leading;
    bool next = view->epoch == r->view.epoch + 1;

    r->now = now;
    if (view->epoch <= r->view.epoch) {
        return true;
    }
    r->view = *view;
    r->member = r->joining = r->leading = r->started = r->awaits_copy = false;
    for (uint32_t i = 0; i < view->count; i++) {
        const tb_member *m = &view->members[i];

        if (m->id == r->options.self && m->generation == r->options.generation) {
            r->member = true;
            r->joining = m->joining;
        }
    }
    r->leading = r->member && view->primary == r->options.self;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        tb_copy_out_end(&r->peers[i].copy);
    }
    r->peer_count = 0;
    tb_copy_in_end(&r->copy);
    if (led && !(r->leading && next)) {
        pl_end_writes(r);
    }
    if (led && !r->leading) {
        r->fresh.since = now < r->lease ? now : r->lease;
    }
    r->fresh.next = r->told = 0;
    return !r->leading || lead(r);
}

/* --- events --- */

static void lease(tb_replica *r, uint64_t until)
{
    r->lease = until;
}

static bool hear(tb_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    int kind = cairn_unpack_u8(&in);
    uint64_t epoch = cairn_unpack_u64(&in);

    r->now = now;
    if (in.bad || epoch != r->view.epoch || !r->member) {
        return true;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == from) {
            return kind == PL_HAVE ? pl_hear_have(r, &r->peers[i], &in)
                                   : kind != PL_GOT || pl_hear_got(r, &r->peers[i], &in);
        }
    }
    if (r->leading || from != r->view.primary) {
        return true;
    }
    switch (kind) {
    case PL_START:
        return pl_hear_start(r, &in);
    case PL_BATCH:
        return pl_hear_batch(r, &in);
    case PL_TABLE:
        return pl_hear_copy(r, &in);
    default:
        return true;
    }
}

static bool durable(tb_replica *r, uint64_t number, uint64_t now)
{
    uint64_t before = r->durable;

    r->now = now;
    while (r->pending.count > 0) {
        const pl_pending *pending = tb_queue_at(&r->pending, 0, sizeof(pl_pending));

        if (pending->record > number) {
            break;
        }
        r->durable = pending->number;
        tb_queue_drop(&r->pending);
    }
    if (r->durable == before) {
        return true;
    }
    if (!pl_apply(&r->order, r->durable)) {
        return false;
    }
    if (r->leading) {
        pl_find_safe(r);
        pl_answer_writes(r);
    }
    return pl_answer_reads(r);
}

static bool tick(tb_replica *r, uint64_t now)
{
    bool good = true;

    r->now = now;
    if (!r->leading || now < r->ship_at) {
        return true;
    }
    pl_answer_writes(r);
    if (!pl_established(r)) {
        return true;
    }
    pl_find_caught_up(r);
    for (uint32_t i = 0; good && i < r->peer_count; i++) {
        good = pl_ship(r, &r->peers[i]);
    }
    r->ship_at = now + r->options.ship;
    return good;
}

static uint64_t next_tick(const tb_replica *r)
{
    uint64_t next = UINT64_MAX;

    if (!r->leading) {
        return next;
    }
    if (r->waiting.writers.count > 0) {
        const tb_writer *writer = tb_queue_at(&r->waiting.writers, 0, sizeof(tb_writer));

        if (writer->number <= r->durable) {
            return r->ship_at; /* it waits for the lease */
        }
    }
    for (uint32_t i = 0; i < r->peer_count && pl_established(r); i++) {
        const pl_peer *peer = &r->peers[i];
        bool more = peer->started && peer->sent < r->durable && peer->copy.data.data == NULL;
        uint64_t at = more ? r->ship_at : peer->sent_at + r->options.again;

        next = at < next ? at : next;
    }
    return next > r->ship_at ? next : r->ship_at;
}

/* --- life --- */

static void close_it(tb_replica *r)
{
    if (r == NULL) {
        return;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        tb_copy_out_end(&r->peers[i].copy);
    }
    tb_waiting_free(&r->waiting);
    tb_copy_in_end(&r->copy);
    pl_free(&r->order);
    free(r->pending.items);
    free(r->record.data);
    free(r->batch.data);
    free(r);
}

static tb_replica *open_it(const tb_options *options, const tb_host *host)
{
    tb_replica *r = calloc(1, sizeof(tb_replica));

    if (r != NULL) {
        r->options = *options;
        r->options.ship = options->ship == 0 ? 10000 : options->ship;
        r->options.again = options->again == 0 ? 50000 : options->again;
        r->host = *host;
        r->order.first = 1;
    }
    return r;
}

static cairn_status load(tb_replica *r, const void *image, size_t bytes)
{
    cairn_status status = r->order.last == 0 ? pl_image_load(&r->order, image, bytes) : CAIRN_E_STATE;

    r->durable = r->order.last;
    return status;
}

static cairn_status redo_copy(tb_replica *r, cairn_unpack *in)
{
    pl_order order = {.first = 1};
    cairn_status status = CAIRN_OK;

    if (!tb_copy_in_add(&r->copy, in, true)) {
        return in->bad ? CAIRN_E_CORRUPT : CAIRN_E_NOMEM;
    }
    if (r->copy.at < r->copy.bytes) {
        return CAIRN_OK;
    }
    status = pl_image_load(&order, r->copy.data, r->copy.bytes);
    tb_copy_in_end(&r->copy);
    if (status != CAIRN_OK) {
        pl_free(&order);
        return status;
    }
    pl_free(&r->order);
    r->order = order;
    return CAIRN_OK;
}

static void taken_before(void *context, const pl_head *head, const pl_change *change)
{
    (void)context, (void)head, (void)change; /* it was told when it was taken back */
}

static cairn_status redo(tb_replica *r, const void *record, size_t bytes)
{
    cairn_unpack in = {.data = record, .bytes = bytes};
    int kind = cairn_unpack_u8(&in);
    cairn_status status = CAIRN_OK;
    pl_head head;

    if (kind == PL_COPY) {
        status = redo_copy(r, &in);
    } else if (kind == PL_BACK) {
        uint64_t to = cairn_unpack_u64(&in);

        if (in.bad || to > r->order.last || to + 1 < r->order.first) {
            return CAIRN_E_CORRUPT;
        }
        status = pl_take_back(&r->order, to, taken_before, r) ? CAIRN_OK : CAIRN_E_NOMEM;
        r->order.safe = r->order.safe < to ? r->order.safe : to;
    } else if (!pl_head_read(record, bytes, &head) || head.number != r->order.last + 1) {
        return CAIRN_E_CORRUPT;
    } else {
        status = pl_append(&r->order, record, bytes) && pl_apply(&r->order, r->order.last) ? CAIRN_OK : CAIRN_E_NOMEM;
    }
    r->durable = r->order.last;
    pl_trim(&r->order);
    return status;
}

static cairn_status save(tb_replica *r, cairn_pack *pack)
{
    return pl_image(&r->order, true, pack) ? CAIRN_OK : CAIRN_E_NOMEM;
}

static uint64_t position(const tb_replica *r)
{
    return pl_epoch_of(&r->order, r->durable) << NUMBER_BITS | r->durable;
}

static uint64_t digest(const tb_replica *r)
{
    return pl_digest(&r->order);
}

static void stats(const tb_replica *r, tb_stats *out)
{
    *out = r->stats;
    out->keys = r->order.keys;
    out->behind = r->told > r->order.last ? r->told - r->order.last : 0;
}

static bool check(const tb_replica *r, const char **broken)
{
    if (!pl_order_check(&r->order, broken)) {
        return false;
    }
    if (r->durable > r->order.last) {
        *broken = "a record is durable that is not there";
    }
    if (r->said > r->durable) {
        *broken = "the primary was told that a record is durable, and it is not";
    }
    if (r->awaits_copy && r->common < r->order.safe) {
        *broken = "a record is to be taken back that all members had";
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].have > r->durable || r->peers[i].got > r->durable || r->peers[i].sent > r->durable) {
            *broken = "a member has a record that its primary may lose";
        }
    }
    return *broken == NULL;
}

const tb_core tb_primary_lazy = {
    .name = "lazy, primary copy",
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
    .next_tick = next_tick,
    .ask = pl_ask,
    .forget = pl_forget,
    .position = position,
    .digest = digest,
    .stats = stats,
    .check = check,
};
