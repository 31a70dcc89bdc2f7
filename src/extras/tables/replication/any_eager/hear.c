/* What other members say to any_eager: INVALIDATE, VALIDATE, what became of a compare-and-set. */
#include "extras/tables/replication/any_eager/any_eager.h"

static void tell_newer(tb_replica *r, uint32_t place, const ae_cell *cell)
{
    ae_write there = ae_content(cell);

    ae_tell_write(r, place, NULL, &there);
}

/* H4 */
static void tell_known(tb_replica *r, uint32_t place, uint64_t id, const ae_cell *cell, tb_version ts)
{
    cairn_pack *out;

    tell_newer(r, place, cell);
    out = ae_tell(r, place);
    cairn_pack_u8(out, AE_KNOWN);
    cairn_pack_u64(out, id);
    cairn_pack_u64(out, ts.number);
    cairn_pack_u32(out, ts.replica);
}

static tb_version hear_version(cairn_unpack *in)
{
    tb_version version = {.number = cairn_unpack_u64(in)};

    version.replica = cairn_unpack_u32(in);
    return version;
}

static void hear_write(tb_replica *r, uint32_t place, cairn_unpack *in, uint64_t now)
{
    uint64_t id = cairn_unpack_u64(in), client = 0, sequence = 0;
    tb_version ts = {0}, other = {0};
    tb_known known = TB_UNKNOWN;
    ae_write write;
    ae_cell *cell;
    int order;

    if (id != 0) {
        client = cairn_unpack_u64(in);
        sequence = cairn_unpack_u64(in);
        ts = hear_version(in);
    }
    if (!ae_unpack_write(in, &write)) {
        return;
    }
    cell = (ae_cell *)tb_map_find(&r->map, write.key, write.key_bytes);
    order = cell == NULL ? 1 : ae_order(write.ts, cell->ts);
    known = ae_known(r, client, sequence, &other);
    if (known == TB_KNOWN && ae_order(other, ts) > 0 && cell != NULL) { /* H4 */
        tell_known(r, place, id, cell, other);
        return;
    }
    if (order < 0 && (write.flags & AE_CAS) != 0) {
        if (id != 0) {
            tell_newer(r, place, cell);
        }
        return;
    }
    if (order > 0) {
        cell = ae_take(r, &write, now);
    } else if (order == 0 && (write.flags & AE_VALID_THERE) != 0 && !cell->valid) {
        ae_make_valid(cell);
    }
    if (cell == NULL || id == 0) {
        return;
    }
    if (client != 0 && (ae_known(r, client, sequence, &other) != TB_KNOWN || ae_order(other, ts) != 0)) {
        ae_remember(r, client, sequence, ts, true);
    }
    /* The record of the value says who has asked for it; of others there is a later one. */
    ae_owe(r, client == cell->client && sequence == cell->sequence ? cell->logged : r->logged, id, place);
}

static void hear_valid(tb_replica *r, cairn_unpack *in, uint64_t now)
{
    tb_version ts = hear_version(in);
    size_t bytes;
    const char *key = (const char *)cairn_unpack_text(in, &bytes);
    ae_cell *cell = in->bad ? NULL : (ae_cell *)tb_map_find(&r->map, key, bytes);

    if (cell != NULL && !cell->valid && ae_order(cell->ts, ts) == 0) {
        if (cell->op != NULL) {
            ae_answer_op(r, cell->op); /* somebody else has told all */
        }
        ae_make_valid(cell);
        ae_wake(r, cell, now);
    }
}

/* Another member has found that this compare-and-set fails. It may have been written here, since. */
static void hear_failed(tb_replica *r, uint32_t place, cairn_unpack *in)
{
    uint64_t id = cairn_unpack_u64(in), client = cairn_unpack_u64(in), sequence = cairn_unpack_u64(in);
    size_t bytes;
    const char *key = (const char *)cairn_unpack_text(in, &bytes);
    const ae_cell *cell = in->bad ? NULL : (const ae_cell *)tb_map_find(&r->map, key, bytes);
    tb_version ts;

    if (in->bad) {
        return;
    }
    if (ae_known(r, client, sequence, &ts) == TB_KNOWN && ts.number > 0 && cell != NULL) {
        tell_known(r, place, id, cell, ts);
        return;
    }
    ae_remember(r, client, sequence, AE_NEVER, true);
    ae_owe(r, r->logged, id, place);
}

/* The request was written before by another member, which is later than what this one wrote. */
static void hear_known(tb_replica *r, cairn_unpack *in, uint64_t now)
{
    uint64_t id = cairn_unpack_u64(in);
    tb_version ts = hear_version(in);
    ae_op *op = in->bad ? NULL : ae_op_of(r, id);

    if (op != NULL && op->cell == NULL) {
        ae_wait *request = op->request;

        ae_remember(r, op->client, op->sequence, ts, true);
        op->request = NULL;
        ae_drop_op(r, op);
        if (request != NULL) {
            ae_run(r, request, now);
        }
    } else if (op != NULL && ae_order(ts, op->ts) > 0 && ae_order(op->cell->ts, ts) >= 0) {
        ae_remember(r, op->client, op->sequence, ts, true);
        ae_raise_op(r, op, ts, op->cell->ts);
        ae_owe(r, r->logged, op->id, r->place);
    }
}

bool ae_message(tb_replica *r, uint32_t from, const void *data, size_t bytes, uint64_t now)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    uint64_t epoch = cairn_unpack_u64(&in);
    uint32_t place = ae_place_in(&r->view, from);

    if (epoch != r->view.epoch || place == r->view.count || (!r->member && !r->joining)) {
        return true;
    }
    while (!in.bad && in.at < in.bytes && !r->failed) {
        uint8_t kind = cairn_unpack_u8(&in);

        if (kind == AE_WRITE) {
            hear_write(r, place, &in, now);
        } else if (kind == AE_ACK) {
            ae_acknowledged(r, cairn_unpack_u64(&in), place, now);
        } else if (kind == AE_VALID) {
            hear_valid(r, &in, now);
        } else if (kind == AE_KNOWN) {
            hear_known(r, &in, now);
        } else if (kind == AE_FAILED) {
            hear_failed(r, place, &in);
        } else if (kind == AE_DONE) {
            ae_hear_done(r, &in);
        } else if (kind == AE_PIECE) {
            ae_hear_piece(r, place, &in);
        } else if (kind == AE_GOT) {
            ae_hear_got(r, place, &in, now);
        } else if (kind == AE_HERE) {
            ae_tell_late(r, place);
        } else {
            in.bad = true;
        }
    }
    return ae_end_event(r, now);
}
