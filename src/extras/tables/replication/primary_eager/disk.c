/* What primary_eager keeps on disk: records of the REDO log, and images.
 *
 * The log has each record of the list at the moment it was added. One with a number that was there
 * before takes the place of that one and of all after it. So the list at any time is what its
 * records in the log make. An image has the table and the records that are not committed yet. */
#include "extras/tables/replication/primary_eager/primary_eager.h"

enum { IMAGE = 0x31454154 };

static pe_reign read_reign(cairn_unpack *in)
{
    pe_reign reign = {.epoch = cairn_unpack_u64(in)};

    reign.start = cairn_unpack_u32(in);
    return reign;
}

static void write_reign(cairn_pack *pack, pe_reign reign)
{
    cairn_pack_u64(pack, reign.epoch);
    cairn_pack_u32(pack, reign.start);
}

bool pe_read_head(const void *data, size_t bytes, pe_head *head)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    uint8_t kind = cairn_unpack_u8(&in);

    head->reign = read_reign(&in);
    head->number = cairn_unpack_u64(&in);
    head->committed = cairn_unpack_u64(&in);
    head->bytes = cairn_unpack_left(&in);
    head->body = cairn_unpack_bytes(&in, head->bytes);
    return !in.bad && kind == PE_WRITE && head->committed < head->number && tb_ordered_valid(head->body, head->bytes);
}

/* --- what a replica says of itself --- */

void pe_log_view(tb_replica *r)
{
    cairn_pack pack = {0};

    cairn_pack_u8(&pack, PE_VIEW);
    write_reign(&pack, r->own);
    r->viewed = cairn_pack_ok(&pack) ? r->host.log(r->host.context, pack.data, pack.bytes) : UINT64_MAX;
    free(pack.data);
}

uint64_t pe_log_counted(tb_replica *r, uint32_t place)
{
    cairn_pack pack = {0};
    uint64_t number;

    r->counted |= UINT64_C(1) << place;
    cairn_pack_u8(&pack, PE_COUNTED);
    cairn_pack_u64(&pack, r->counted);
    number = cairn_pack_ok(&pack) ? r->host.log(r->host.context, pack.data, pack.bytes) : UINT64_MAX;
    free(pack.data);
    return number;
}

/* --- reading it back --- */

static cairn_status redo_write(tb_replica *r, const void *data, size_t bytes)
{
    pe_record record = {.bytes = bytes};
    pe_head head;

    if (!pe_read_head(data, bytes, &head) || head.number > r->list.last + 1) {
        return CAIRN_E_CORRUPT;
    }
    if (head.number <= r->table.number) {
        return CAIRN_OK; /* it was applied */
    }
    pe_cut(&r->list, head.number);
    record.reign = head.reign;
    record.data = malloc(bytes);
    if (record.data != NULL) {
        memcpy(record.data, data, bytes);
    }
    return pe_append(&r->list, &record) && pe_commit(r, head.committed, 0) ? CAIRN_OK : CAIRN_E_NOMEM;
}

static cairn_status redo_copy(tb_replica *r, cairn_unpack *in)
{
    uint64_t number = cairn_unpack_u64(in), whole = cairn_unpack_u64(in), at = cairn_unpack_u64(in);
    size_t bytes;
    const uint8_t *piece = cairn_unpack_text(in, &bytes);

    if (in->bad || in->at != in->bytes || bytes == 0 || at > whole || bytes > whole - at) {
        return CAIRN_E_CORRUPT;
    }
    if (at == 0) { /* an earlier one without an end was torn by a crash */
        r->incoming.bytes = 0;
    }
    if (at != r->incoming.bytes) {
        return CAIRN_E_CORRUPT;
    }
    cairn_pack_bytes(&r->incoming, piece, bytes);
    r->incoming_number = number;
    r->incoming_bytes = whole;
    if (!cairn_pack_ok(&r->incoming)) {
        return CAIRN_E_NOMEM;
    }
    return r->incoming.bytes == whole ? pe_take_copy(r) : CAIRN_OK;
}

cairn_status pe_redo(tb_replica *r, const void *data, size_t bytes)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    cairn_status status = CAIRN_OK;
    uint8_t kind = cairn_unpack_u8(&in);

    if (kind == PE_WRITE) {
        status = redo_write(r, data, bytes);
    } else if (kind == PE_COPY) {
        status = redo_copy(r, &in);
    } else if (kind == PE_VIEW) {
        pe_reign own = read_reign(&in);

        r->counted = own.epoch == r->own.epoch ? r->counted : 0;
        r->own = own;
    } else if (kind == PE_COUNTED) {
        r->counted = cairn_unpack_u64(&in);
    } else {
        status = CAIRN_E_CORRUPT;
    }
    r->stable = r->list.last;
    return in.bad || (kind != PE_WRITE && in.at != bytes) ? CAIRN_E_CORRUPT : status;
}

cairn_status pe_save(tb_replica *r, cairn_pack *pack)
{
    cairn_pack_u32(pack, IMAGE);
    write_reign(pack, r->own);
    cairn_pack_u64(pack, r->counted);
    write_reign(pack, pe_reign_at(&r->list, r->table.number));
    tb_ordered_save(&r->table, pack);
    cairn_pack_u64(pack, r->list.last - r->table.number);
    for (uint64_t i = r->table.number + 1; i <= r->list.last; i++) {
        cairn_pack_text(pack, pe_at(&r->list, i)->data, pe_at(&r->list, i)->bytes);
    }
    return cairn_pack_ok(pack) ? CAIRN_OK : CAIRN_E_NOMEM;
}

cairn_status pe_load(tb_replica *r, const void *image, size_t bytes)
{
    cairn_unpack in = {.data = image, .bytes = bytes};
    uint32_t magic = cairn_unpack_u32(&in);
    cairn_status status = CAIRN_E_CORRUPT;
    uint64_t count;

    r->own = read_reign(&in);
    r->counted = cairn_unpack_u64(&in);
    r->list.before = read_reign(&in);
    if (magic == IMAGE && !in.bad) {
        status = tb_ordered_load(&r->table, &in);
    }
    r->list.first = r->table.number + 1;
    r->list.last = r->table.number;
    count = cairn_unpack_u64(&in);
    for (uint64_t i = 0; i < count && !in.bad && status == CAIRN_OK; i++) {
        size_t record_bytes;
        const uint8_t *record = cairn_unpack_text(&in, &record_bytes);

        status = in.bad ? CAIRN_E_CORRUPT : redo_write(r, record, record_bytes);
    }
    r->stable = r->list.last;
    return status == CAIRN_OK && (in.bad || in.at != bytes) ? CAIRN_E_CORRUPT : status;
}
