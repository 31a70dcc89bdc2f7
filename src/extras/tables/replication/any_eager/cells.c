/* The values of any_eager, and what it keeps on disk.
 *
 * The REDO log has each value when it was taken. The one with the latest timestamp counts, whatever
 * the order, so doing a record twice does no harm. That a value became valid is in images only:
 * after a restart the others are asked once more about keys that were written since the image. */
#include "extras/tables/replication/any_eager/any_eager.h"

enum { IMAGE = 0x31454e41 };

int ae_order(tb_version a, tb_version b)
{
    return a.number != b.number ? (a.number > b.number) - (a.number < b.number)
                                : (a.replica > b.replica) - (a.replica < b.replica);
}

static void pack_version(cairn_pack *pack, tb_version version)
{
    cairn_pack_u64(pack, version.number);
    cairn_pack_u32(pack, version.replica);
}

static tb_version unpack_version(cairn_unpack *in)
{
    tb_version version = {.number = cairn_unpack_u64(in)};

    version.replica = cairn_unpack_u32(in);
    return version;
}

void ae_pack_write(cairn_pack *pack, const ae_write *write)
{
    cairn_pack_u8(pack, write->flags);
    pack_version(pack, write->ts);
    pack_version(pack, write->base);
    cairn_pack_u64(pack, write->client);
    cairn_pack_u64(pack, write->sequence);
    cairn_pack_text(pack, write->key, write->key_bytes);
    cairn_pack_text(pack, write->value, write->bytes);
}

bool ae_unpack_write(cairn_unpack *in, ae_write *write)
{
    write->flags = cairn_unpack_u8(in);
    write->ts = unpack_version(in);
    write->base = unpack_version(in);
    write->client = cairn_unpack_u64(in);
    write->sequence = cairn_unpack_u64(in);
    write->key = (const char *)cairn_unpack_text(in, &write->key_bytes);
    write->value = cairn_unpack_text(in, &write->bytes);
    return !in->bad && write->key_bytes > 0 && write->ts.number > 0;
}

ae_write ae_content(const ae_cell *cell)
{
    return (ae_write){.flags = (uint8_t)((cell->dead ? AE_DEAD : 0) | (cell->cas ? AE_CAS : 0)),
                      .ts = cell->ts,
                      .base = cell->base,
                      .client = cell->client,
                      .sequence = cell->sequence,
                      .key = cell->entry.key,
                      .key_bytes = cell->entry.key_bytes,
                      .value = cell->value,
                      .bytes = cell->bytes};
}

/* --- who has asked for what --- */

tb_known ae_known(const tb_replica *r, uint64_t client, uint64_t sequence, tb_version *ts)
{
    tb_done done = {0};
    tb_known known = client == 0 ? TB_UNKNOWN : tb_clients_find(&r->clients, client, sequence, &done);

    *ts = (tb_version){.number = done.number, .replica = done.status};
    return known;
}

static void remember(tb_replica *r, uint64_t client, uint64_t sequence, tb_version ts)
{
    tb_done done = {.sequence = sequence, .number = ts.number, .status = ts.replica};

    if (client != 0 && !tb_clients_add(&r->clients, client, &done)) {
        r->failed = true;
    }
}

void ae_remember(tb_replica *r, uint64_t client, uint64_t sequence, tb_version ts, bool logs)
{
    remember(r, client, sequence, ts);
    if (logs) {
        cairn_pack_u8(&r->record, AE_DONE);
        cairn_pack_u64(&r->record, client);
        cairn_pack_u64(&r->record, sequence);
        pack_version(&r->record, ts);
        (void)ae_log(r);
    }
}

/* --- values --- */

static void drop_old(ae_cell *cell)
{
    free(cell->old);
    cell->old = NULL;
    cell->old_there = false;
}

void ae_make_valid(ae_cell *cell)
{
    cell->valid = true;
    cell->op = NULL; /* it ends by its own acknowledgements */
    drop_old(cell);
}

/* The value that was there goes, or is kept for weak reads if it is the newest valid one. */
static bool replace(ae_cell *cell, const ae_write *write, uint64_t now)
{
    char *value = malloc(write->bytes + 1);

    if (value == NULL) {
        return false;
    }
    if (write->bytes > 0) {
        memcpy(value, write->value, write->bytes);
    }
    if (cell->valid || cell->ts.number == 0) {
        drop_old(cell);
        cell->old = cell->value;
        cell->old_bytes = cell->bytes;
        cell->old_ts = cell->ts;
        cell->old_dead = cell->dead || cell->ts.number == 0;
        cell->old_there = true;
        cell->since = now;
    } else {
        free(cell->value);
    }
    cell->value = value;
    cell->bytes = write->bytes;
    return true;
}

/* A compare-and-set that was not valid when this later write began can never be. */
static void forget_failed(tb_replica *r, const ae_cell *cell, const ae_write *write)
{
    if (cell->cas && cell->client != 0 && ae_order(write->base, cell->ts) < 0) {
        tb_clients_undo(&r->clients, cell->client, cell->sequence, cell->ts.number);
    }
}

static ae_cell *put(tb_replica *r, const ae_write *write, uint64_t now)
{
    ae_cell *cell = (ae_cell *)tb_map_make(&r->map, write->key, write->key_bytes, sizeof(ae_cell));

    if (cell == NULL || !replace(cell, write, now)) {
        r->failed = true;
        return NULL;
    }
    if (cell->last == NULL) {
        cell->last = &cell->first;
    }
    if (!cell->in_doubt) {
        cell->in_doubt = true;
        *r->doubts_end = cell;
        r->doubts_end = &cell->next_doubt;
    }
    forget_failed(r, cell, write);
    cell->ts = write->ts;
    cell->base = write->base;
    cell->client = write->client;
    cell->sequence = write->sequence;
    cell->dead = (write->flags & AE_DEAD) != 0;
    cell->cas = (write->flags & AE_CAS) != 0;
    cell->valid = false;
    if (!r->member) { /* after a restart or in half a copy nobody knows what was valid: take this */
        drop_old(cell);
        cell->since = 0;
    }
    remember(r, write->client, write->sequence, write->ts);
    if ((write->flags & AE_VALID_THERE) != 0) {
        ae_make_valid(cell);
    }
    return cell;
}

ae_cell *ae_take(tb_replica *r, const ae_write *write, uint64_t now)
{
    ae_cell *cell = (ae_cell *)tb_map_find(&r->map, write->key, write->key_bytes);

    if (cell != NULL) {
        ae_overwritten(r, cell, write, now);
    }
    cell = put(r, write, now);
    if (cell != NULL) {
        cairn_pack_u8(&r->record, AE_WRITE);
        ae_pack_write(&r->record, write);
        cell->logged = ae_log(r);
        if (cell->op != NULL) { /* this replica's own request, which another one wrote as well */
            ae_owe(r, cell->logged, cell->op->id, r->place);
        }
    }
    return cell;
}

void ae_empty(tb_replica *r)
{
    for (tb_entry *at = tb_map_next(&r->map, NULL); at != NULL; at = tb_map_next(&r->map, at)) {
        free(((ae_cell *)at)->value);
        free(((ae_cell *)at)->old);
    }
    r->doubts = NULL;
    r->doubts_end = &r->doubts;
    tb_map_free(&r->map);
    tb_clients_free(&r->clients);
    r->complete = 0;
}

/* --- the disk --- */

uint64_t ae_log(tb_replica *r)
{
    uint64_t number = 0;

    if (cairn_pack_ok(&r->record)) {
        number = r->host.log(r->host.context, r->record.data, r->record.bytes);
        r->logged = number;
        r->stats.records++;
    } else {
        r->failed = true;
    }
    r->record.bytes = 0;
    return number;
}

void ae_log_mark(tb_replica *r, uint8_t kind, uint64_t value)
{
    cairn_pack_u8(&r->record, kind);
    cairn_pack_u64(&r->record, value);
    (void)ae_log(r);
}

static void redo_write(tb_replica *r, const ae_write *write)
{
    const ae_cell *cell = (const ae_cell *)tb_map_find(&r->map, write->key, write->key_bytes);

    if (cell == NULL || ae_order(write->ts, cell->ts) > 0) {
        (void)put(r, write, 0);
    }
}

cairn_status ae_redo(tb_replica *r, const void *record, size_t bytes)
{
    cairn_unpack in = {.data = record, .bytes = bytes};
    uint8_t kind = cairn_unpack_u8(&in);
    ae_write write;

    if (kind == AE_WRITE && ae_unpack_write(&in, &write)) {
        redo_write(r, &write);
    } else if (kind == AE_DONE) {
        uint64_t client = cairn_unpack_u64(&in), sequence = cairn_unpack_u64(&in);
        tb_version ts = unpack_version(&in);

        remember(r, in.bad ? 0 : client, sequence, ts);
    } else if (kind == AE_LIFE) {
        r->life = (uint32_t)cairn_unpack_u64(&in);
    } else if (kind == AE_EMPTY) {
        ae_empty(r);
        r->emptied = cairn_unpack_u64(&in);
    } else if (kind == AE_COMPLETE) {
        r->complete = cairn_unpack_u64(&in);
    } else {
        return CAIRN_E_CORRUPT;
    }
    return in.bad || in.at != bytes ? CAIRN_E_CORRUPT : r->failed ? CAIRN_E_NOMEM : CAIRN_OK;
}

cairn_status ae_save(tb_replica *r, cairn_pack *pack)
{
    size_t count = 0;
    tb_entry **entries = tb_map_sorted(&r->map, "", 0, NULL, 0, &count);

    if (entries == NULL && count > 0) {
        return CAIRN_E_NOMEM;
    }
    cairn_pack_u32(pack, IMAGE);
    cairn_pack_u64(pack, r->life);
    cairn_pack_u64(pack, r->emptied);
    cairn_pack_u64(pack, r->complete);
    cairn_pack_u64(pack, count);
    for (size_t i = 0; i < count; i++) {
        const ae_cell *cell = (const ae_cell *)entries[i];
        ae_write write = ae_content(cell);

        write.flags |= cell->valid ? AE_VALID_THERE : 0;
        ae_pack_write(pack, &write);
    }
    free(entries);
    tb_clients_save(&r->clients, UINT64_MAX, pack);
    return cairn_pack_ok(pack) ? CAIRN_OK : CAIRN_E_NOMEM;
}

cairn_status ae_load(tb_replica *r, const void *image, size_t bytes)
{
    cairn_unpack in = {.data = image, .bytes = bytes};
    uint32_t magic = cairn_unpack_u32(&in);
    uint64_t count;

    r->life = (uint32_t)cairn_unpack_u64(&in);
    r->emptied = cairn_unpack_u64(&in);
    r->complete = cairn_unpack_u64(&in);
    count = cairn_unpack_u64(&in);
    for (uint64_t i = 0; i < count; i++) {
        ae_write write;

        if (!ae_unpack_write(&in, &write)) {
            return CAIRN_E_CORRUPT;
        }
        redo_write(r, &write);
    }
    if (magic != IMAGE || in.bad || r->map.count != count) {
        return CAIRN_E_CORRUPT;
    }
    if (!tb_clients_load(&r->clients, &in) || r->failed) {
        return in.bad ? CAIRN_E_CORRUPT : CAIRN_E_NOMEM;
    }
    return in.at != bytes ? CAIRN_E_CORRUPT : CAIRN_OK;
}
