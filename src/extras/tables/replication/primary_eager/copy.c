/* A copy of the table for a member that is too far behind for the primary's list of records.
 *
 * The primary packs its table once and sends the pieces one after another. The member collects them
 * in memory. When all are there they go into its REDO log, and become the table at once: until then
 * it keeps what it has. */
#include "extras/tables/replication/common/limits.h"
#include "extras/tables/replication/primary_eager/primary_eager.h"

bool pe_send_copy(tb_replica *r, pe_peer *peer, uint64_t now)
{
    size_t left;

    if (peer->copy.bytes == 0) {
        pe_reign reign = pe_reign_at(&r->list, r->table.number);

        peer->copy_number = r->table.number;
        peer->copied = 0;
        cairn_pack_u64(&peer->copy, reign.epoch);
        cairn_pack_u32(&peer->copy, reign.start);
        tb_ordered_save(&r->table, &peer->copy);
        if (!cairn_pack_ok(&peer->copy)) {
            return false;
        }
    }
    left = peer->copy.bytes - peer->copied;
    pe_begin(r, PE_PIECE);
    pe_write_news(r, peer, now);
    cairn_pack_u64(&r->out, peer->copy_number);
    cairn_pack_u64(&r->out, peer->copy.bytes);
    cairn_pack_u64(&r->out, peer->copied);
    cairn_pack_text(&r->out, peer->copy.data + peer->copied, left < TB_PIECE ? left : TB_PIECE);
    peer->sent_at = now;
    return pe_finish(r, peer->id);
}

bool pe_hear_got(tb_replica *r, pe_peer *peer, cairn_unpack *in, uint64_t now)
{
    uint64_t number = cairn_unpack_u64(in), bytes = cairn_unpack_u64(in);
    size_t before = peer->copied;

    if (in->bad || peer->copy.bytes == 0 || number != peer->copy_number || bytes > peer->copy.bytes) {
        return true;
    }
    peer->silent = 0;
    peer->copied = (size_t)bytes;
    if (peer->copied <= before) { /* it was restarted, or this is late: the next piece goes in its time */
        return true;
    }
    if (peer->copied < peer->copy.bytes) {
        return pe_send_copy(r, peer, now);
    }
    free(peer->copy.data);
    peer->copy = (cairn_pack){0};
    peer->next = number + 1;
    return pe_send_records(r, peer, now);
}

cairn_status pe_take_copy(tb_replica *r)
{
    cairn_unpack in = {.data = r->incoming.data, .bytes = r->incoming.bytes};
    pe_reign reign = {.epoch = cairn_unpack_u64(&in)};
    tb_ordered table = {0};
    cairn_status status;

    reign.start = cairn_unpack_u32(&in);
    status = tb_ordered_load(&table, &in);
    if (status == CAIRN_OK && (in.bad || in.at != in.bytes || table.number != r->incoming_number)) {
        status = CAIRN_E_CORRUPT;
    }
    free(r->incoming.data);
    r->incoming = (cairn_pack){0};
    if (status != CAIRN_OK || table.number <= r->table.number) {
        tb_ordered_free(&table);
        return status;
    }
    /* Records behind the copy stay if the one at its end is the same: some of them may be committed. */
    if (table.number > r->list.last || !pe_same(pe_reign_at(&r->list, table.number), reign)) {
        pe_cut(&r->list, 0);
        r->list.first = table.number + 1;
        r->list.last = table.number;
        r->stable = 0;
    }
    pe_trim(&r->list, table.number + 1);
    r->list.before = reign;
    tb_ordered_free(&r->table);
    r->table = table;
    return CAIRN_OK;
}

/* All of it is there: into the log with it. */
static bool keep_copy(tb_replica *r)
{
    cairn_pack pack = {0};

    for (size_t at = 0; at < r->incoming.bytes; at += TB_PIECE) {
        size_t left = r->incoming.bytes - at;

        pack.bytes = 0;
        cairn_pack_u8(&pack, PE_COPY);
        cairn_pack_u64(&pack, r->incoming_number);
        cairn_pack_u64(&pack, r->incoming.bytes);
        cairn_pack_u64(&pack, at);
        cairn_pack_text(&pack, r->incoming.data + at, left < TB_PIECE ? left : TB_PIECE);
        if (!cairn_pack_ok(&pack)) {
            free(pack.data);
            return false;
        }
        r->copied = r->host.log(r->host.context, pack.data, pack.bytes);
        r->stats.records++;
    }
    free(pack.data);
    return pe_take_copy(r) == CAIRN_OK;
}

bool pe_hear_piece(tb_replica *r, uint32_t from, cairn_unpack *in, uint64_t now)
{
    uint64_t number = cairn_unpack_u64(in), whole = cairn_unpack_u64(in), at = cairn_unpack_u64(in);
    uint64_t got = whole;
    size_t bytes;
    const uint8_t *piece = cairn_unpack_text(in, &bytes);

    (void)now;
    if (in->bad || in->at != in->bytes || bytes == 0 || at > whole || bytes > whole - at) {
        return true;
    }
    if (number > r->table.number) {
        if (number != r->incoming_number || whole != r->incoming_bytes) {
            r->incoming.bytes = 0;
            r->incoming_number = number;
            r->incoming_bytes = whole;
        }
        if (at == r->incoming.bytes) {
            cairn_pack_bytes(&r->incoming, piece, bytes);
        }
        got = r->incoming.bytes;
        if (!cairn_pack_ok(&r->incoming) || (got == whole && !keep_copy(r))) {
            return false;
        }
        r->matched = r->matched < r->table.number ? r->table.number : r->matched;
    }
    pe_begin(r, PE_GOT);
    cairn_pack_u64(&r->out, number);
    cairn_pack_u64(&r->out, got);
    return pe_finish(r, from);
}
