/* PacificA: Lin, Yang, Zhang, Zhou, "PacificA: Replication in Log-Based Distributed Storage Systems"
 * (MSR-TR-2008-25). The primary numbers a write, logs it, and sends it to all others at once. When
 * all have it on disk it is committed: the primary applies it and answers. The others hear of that
 * with the next message. Views come from outside, as in the paper.
 *
 * The paper's names: the prepared list is `list`; the committed point is the table's number.
 * The paper lets a new primary send its whole list again. Here both sides compare what is before a
 * record, as Raft does, and send what is missing only.
 *
 *   E1  Commit invariant: every member that is waited for has all committed writes on disk
 *   E2  A record's number and reign name it, and all before it are the same then, too. So a list's
 *       reigns never fall
 *   E3  Only records that are on disk are acknowledged, and committed by the primary
 *   E4  A primary answers strong reads when all it found in its list is committed, and under a lease
 *   E5  Once a joining member was said to have caught up it is waited for, until the next view.
 *       This is on disk before it is said, for the next view may rest on it
 *   E6  Nothing is sent in a view before the REDO log says that this process is in it
 *
 * Read beside the paper: _write.c (a write of the primary), _backup.c, _list.c (the prepared
 * list), _view.c (configurations), _copy.c (for who joins), _read.c, _disk.c. Here are the events. */
#include "extras/tables/replication/primary_eager/primary_eager.h"

static pe_peer *peer_of(tb_replica *r, uint32_t id)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].id == id) {
            return &r->peers[i];
        }
    }
    return NULL;
}

/* --- events --- */

static bool message(tb_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    uint8_t kind = cairn_unpack_u8(&in);
    uint64_t epoch = cairn_unpack_u64(&in);
    uint32_t reign = cairn_unpack_u32(&in);
    pe_peer *peer = r->role == PE_PRIMARY ? peer_of(r, from) : NULL;

    if (in.bad || epoch != r->view.epoch) {
        return true;
    }
    if (r->role == PE_BACKUP && from == r->view.primary && (kind == PE_RECORDS || kind == PE_PIECE)) {
        return pe_hear_primary(r, kind, from, reign, &in, now);
    }
    if (peer != NULL && kind == PE_HAVE) {
        return pe_hear_have(r, peer, reign, &in, now);
    }
    return peer == NULL || kind != PE_GOT || reign != r->own.start || pe_hear_got(r, peer, &in, now);
}

static bool durable(tb_replica *r, uint64_t number, uint64_t now)
{
    bool was_in = pe_in_view(r);
    uint64_t had = pe_on_disk(r);

    r->durable = number > r->durable ? number : r->durable;
    pe_advance_stable(r);
    if (!was_in && pe_in_view(r) && !pe_enter(r, now)) {
        return false;
    }
    if (r->role == PE_PRIMARY) {
        return pe_count(r, now) && (was_in || pe_look_at_reads(r, now));
    }
    if (was_in && pe_on_disk(r) > had) {
        pe_say_have(r, 0, false, now);
    }
    return true;
}

static void lease(tb_replica *r, uint64_t until)
{
    r->lease = until;
}

/* --- time --- */

static bool has_caught_up(const tb_replica *r, const pe_peer *peer)
{
    return peer->counted > 0 && r->durable >= peer->counted;
}

/* When there is something to send to it again. */
static uint64_t peer_due(const tb_replica *r, const pe_peer *peer)
{
    if (peer->match < r->list.last) {
        return peer->sent_at + (r->options.again << peer->silent);
    }
    return peer->told < r->table.number ? peer->sent_at + r->options.ship : UINT64_MAX;
}

static uint64_t question_due(const tb_replica *r)
{
    uint64_t last = r->asked_at > r->heard_at ? r->asked_at : r->heard_at;
    bool any = r->reads != NULL || r->reign == 0 || r->list.last > r->table.number;

    return r->role == PE_BACKUP && pe_in_view(r) && any ? last + r->options.again : UINT64_MAX;
}

static bool tick(tb_replica *r, uint64_t now)
{
    for (uint32_t i = 0; i < r->peer_count && pe_in_view(r); i++) {
        pe_peer *peer = &r->peers[i];

        if (has_caught_up(r, peer) && now >= peer->said_at + r->options.again) {
            peer->said_at = now;
            r->host.caught_up(r->host.context, peer->id);
        }
        if (now < peer_due(r, peer)) {
            continue;
        }
        if (peer->match < r->list.last) {
            peer->silent += peer->silent < PE_SILENT_MOST;
            peer->next = peer->match + 1;
        }
        if (!pe_send_records(r, peer, now)) {
            return false;
        }
    }
    if (now >= question_due(r)) {
        pe_say_have(r, 0, true, now);
    }
    return pe_look_at_reads(r, now);
}

static uint64_t next_tick(const tb_replica *r)
{
    uint64_t next = question_due(r), reads = pe_reads_due(r);

    next = reads < next ? reads : next;
    for (uint32_t i = 0; i < r->peer_count && pe_in_view(r); i++) {
        const pe_peer *peer = &r->peers[i];
        uint64_t due = peer_due(r, peer);

        if (has_caught_up(r, peer) && peer->said_at + r->options.again < due) {
            due = peer->said_at + r->options.again;
        }
        next = due < next ? due : next;
    }
    return next;
}

/* --- requests --- */

static bool ask(tb_replica *r, const tb_request *request, uint64_t now)
{
    return request->writes ? pe_ask_write(r, request, now) : pe_ask_read(r, request, now);
}

static void forget(tb_replica *r, uint64_t tag)
{
    if (pe_forget_read(r, tag)) {
        return;
    }
    for (uint64_t i = r->table.number + 1; i <= r->list.last; i++) {
        if (pe_at(&r->list, i)->tag == tag) {
            pe_at(&r->list, i)->open = false;
        }
    }
}

/* --- the rest of tb_core --- */

static tb_replica *open_replica(const tb_options *options, const tb_host *host)
{
    tb_replica *r = calloc(1, sizeof *r);

    if (r != NULL) {
        r->options = *options;
        r->host = *host;
        r->list.first = 1;
        r->reads_end = &r->reads;
    }
    return r;
}

static void close_replica(tb_replica *r)
{
    if (r != NULL) {
        pe_drop_peers(r);
        pe_drop_reads(r);
        pe_list_free(&r->list);
        tb_ordered_free(&r->table);
        free(r->incoming.data);
        free(r->out.data);
        free(r);
    }
}

static uint64_t position(const tb_replica *r)
{
    return r->stable;
}

static uint64_t digest(const tb_replica *r)
{
    return tb_ordered_digest(&r->table);
}

static void stats(const tb_replica *r, tb_stats *out)
{
    *out = r->stats;
    out->keys = r->table.map.count;
    out->behind = r->role == PE_BACKUP && r->known > r->list.last ? r->known - r->list.last : 0;
}

static bool check(const tb_replica *r, const char **broken)
{
    *broken = NULL;
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const pe_peer *peer = &r->peers[i];

        if (peer->needed && pe_in_view(r) && r->table.number > r->inherited && peer->match < r->table.number) {
            *broken = "E1: a write is committed that a member does not have";
        } else if (peer->match > r->list.last) {
            *broken = "E2: a member has more than the primary";
        } else if (peer->counted > 0 && !peer->needed) {
            *broken = "E5: a member has caught up, and is not waited for";
        }
    }
    for (uint64_t i = r->list.first + 1; i <= r->list.last; i++) {
        pe_reign one = pe_at(&r->list, i - 1)->reign, next = pe_at(&r->list, i)->reign;

        if (next.epoch < one.epoch || (next.epoch == one.epoch && next.start < one.start)) {
            *broken = "E2: a record is of an earlier reign than the one before it";
        }
    }
    if (r->table.number > r->list.last || r->table.number + 1 < r->list.first || r->matched > r->list.last) {
        *broken = "E2: the list of records does not fit the table";
    } else if (r->role == PE_PRIMARY && pe_in_view(r) && r->table.number > r->stable) {
        *broken = "E3: a write is committed that is not on disk here";
    }
    return *broken == NULL;
}

const tb_core tb_primary_eager = {
    .name = "primary-eager",
    .open = open_replica,
    .close = close_replica,
    .load = pe_load,
    .redo = pe_redo,
    .save = pe_save,
    .view = pe_view,
    .lease = lease,
    .message = message,
    .durable = durable,
    .tick = tick,
    .next_tick = next_tick,
    .ask = ask,
    .forget = forget,
    .position = position,
    .digest = digest,
    .stats = stats,
    .check = check,
};
