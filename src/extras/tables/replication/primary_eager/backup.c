/* A backup of primary_eager: it takes the primary's records, and says how far it is. */
#include "extras/tables/replication/primary_eager/primary_eager.h"

#include <string.h>

uint64_t pe_on_disk(tb_replica *r)
{
    return r->stable < r->matched ? r->stable : r->matched;
}

/* want: the first record that is missing; 0: none. */
void pe_say_have(tb_replica *r, uint64_t want, bool asks, uint64_t now)
{
    if (r->role != PE_BACKUP || !pe_in_view(r)) {
        return;
    }
    r->stamp = now > r->stamp ? now : r->stamp + 1;
    r->ahead = r->stamp - now > r->ahead ? r->stamp - now : r->ahead;
    r->asked_at = asks ? now : r->asked_at;
    pe_begin(r, PE_HAVE);
    cairn_pack_u32(&r->out, r->own.start);
    cairn_pack_u64(&r->out, r->stamp);
    cairn_pack_u64(&r->out, pe_on_disk(r));
    cairn_pack_u64(&r->out, want);
    cairn_pack_u8(&r->out, asks);
    (void)pe_finish(r, r->view.primary);
}

/* Records that follow number `last`. */
static bool take_records(tb_replica *r, uint64_t last, cairn_unpack *in)
{
    while (in->at < in->bytes) {
        pe_record record = {0};
        const uint8_t *data = cairn_unpack_text(in, &record.bytes);
        pe_head head;

        if (in->bad || !pe_read_head(data, record.bytes, &head) || head.number != ++last) {
            return true;
        }
        if (last > r->list.last || (last > r->table.number && !pe_same(pe_reign_at(&r->list, last), head.reign))) {
            pe_cut(&r->list, last); /* what is not in the primary's list was never committed */
            r->stable = r->stable < last ? r->stable : last - 1;
            record.reign = head.reign;
            record.data = malloc(record.bytes);
            if (record.data != NULL) {
                memcpy(record.data, data, record.bytes);
                r->stats.records++;
                record.logged = r->host.log(r->host.context, data, record.bytes);
            }
            if (!pe_append(&r->list, &record)) {
                return false;
            }
        }
        r->matched = last > r->matched ? last : r->matched;
    }
    return true;
}

static bool hear_records(tb_replica *r, cairn_unpack *in, uint64_t now)
{
    uint64_t last = cairn_unpack_u64(in);
    pe_reign before = {.epoch = cairn_unpack_u64(in)};
    bool asks;

    before.start = cairn_unpack_u32(in);
    asks = cairn_unpack_u8(in) != 0;
    if (in->bad) {
        return true;
    }
    if (last > r->list.last) {
        pe_say_have(r, r->list.last + 1, false, now);
        return true;
    }
    if (last > r->table.number && !pe_same(pe_reign_at(&r->list, last), before)) {
        pe_say_have(r, r->table.number + 1, false, now);
        return true;
    }
    r->matched = last > r->matched ? last : r->matched;
    if (!take_records(r, last, in)) {
        return false;
    }
    if (asks && r->stable >= r->matched) { /* else it answers when they are on disk */
        pe_say_have(r, 0, false, now);
    }
    return true;
}

bool pe_hear_primary(tb_replica *r, uint8_t kind, uint32_t from, uint32_t reign, cairn_unpack *in, uint64_t now)
{
    uint64_t committed = cairn_unpack_u64(in), known = cairn_unpack_u64(in);
    uint32_t start = cairn_unpack_u32(in);
    uint64_t stamp = cairn_unpack_u64(in);

    if (in->bad || reign < r->reign) {
        return true;
    }
    if (reign > r->reign) { /* the primary was restarted: what it has is to be compared again */
        r->reign = reign;
        r->matched = r->table.number;
    }
    r->heard_at = now;
    r->known = known;
    if (!(kind == PE_PIECE ? pe_hear_piece(r, from, in, now) : hear_records(r, in, now)) ||
        !pe_commit(r, committed < r->matched ? committed : r->matched, now)) {
        return false;
    }
    if (start == r->own.start && stamp > 0) {
        pe_news(r, stamp, committed);
        return pe_look_at_reads(r, now);
    }
    return true;
}
