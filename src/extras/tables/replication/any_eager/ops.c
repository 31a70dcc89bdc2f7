/* Writes of any_eager that are under way: who is told, who has acknowledged, who is answered. */
#include "extras/tables/replication/any_eager/any_eager.h"
#include "extras/tables/replication/common/limits.h"

enum { HEADS = 128 }; /* more than what is around the key and the value of a write */

/* --- messages: what one event has to say to a member is one message --- */

cairn_pack *ae_tell(tb_replica *r, uint32_t place)
{
    cairn_pack *out = &r->out[place];

    if (out->bytes == 0) {
        cairn_pack_u64(out, r->view.epoch);
    }
    return out;
}

static void send(tb_replica *r, uint32_t place)
{
    cairn_pack *out = &r->out[place];

    if (!cairn_pack_ok(out)) {
        r->failed = true;
    } else if (out->bytes > 0) {
        r->stats.messages++;
        r->stats.message_bytes += out->bytes;
        r->host.send(r->host.context, r->view.members[place].id, out->data, out->bytes);
    }
    out->bytes = 0;
}

void ae_make_room(tb_replica *r, uint32_t place, size_t bytes)
{
    if (r->out[place].bytes + bytes > TB_MESSAGE_MAX) {
        send(r, place);
    }
}

void ae_tell_write(tb_replica *r, uint32_t place, const ae_op *op, const ae_write *write)
{
    cairn_pack *out;

    ae_make_room(r, place, write->key_bytes + write->bytes + HEADS);
    out = ae_tell(r, place);
    cairn_pack_u8(out, AE_WRITE);
    cairn_pack_u64(out, op == NULL ? 0 : op->id);
    if (op != NULL) {
        cairn_pack_u64(out, op->client);
        cairn_pack_u64(out, op->sequence);
        cairn_pack_u64(out, op->ts.number);
        cairn_pack_u32(out, op->ts.replica);
    }
    ae_pack_write(out, write);
}

/* --- writes that are under way --- */

static ae_op **place_of(const tb_replica *r, uint64_t id)
{
    return &r->by_id[id & (r->id_room - 1)];
}

ae_op *ae_op_of(const tb_replica *r, uint64_t id)
{
    ae_op *op = r->id_room == 0 ? NULL : *place_of(r, id);

    return op != NULL && op->id == id ? op : NULL;
}

/* The next id whose place in the ring is free. Half of them are, at least. */
static bool name_op(tb_replica *r, ae_op *op)
{
    if (2 * r->op_count >= r->id_room) {
        size_t room = r->id_room == 0 ? 64 : r->id_room * 2;
        ae_op **ring = calloc(room, sizeof(ae_op *));

        if (ring == NULL) {
            return false;
        }
        free(r->by_id);
        r->by_id = ring;
        r->id_room = room;
        for (ae_op *at = r->ops; at != NULL; at = at->next) {
            *place_of(r, at->id) = at;
        }
    }
    do {
        op->id = (uint64_t)r->life << 40 | ++r->next_id;
    } while (*place_of(r, op->id) != NULL);
    *place_of(r, op->id) = op;
    r->op_count++;
    return true;
}

/* H4: the request has a later timestamp. Acknowledgements of the one before come by the old id, and count no more. */
void ae_raise_op(tb_replica *r, ae_op *op, tb_version ts, tb_version content)
{
    *place_of(r, op->id) = NULL;
    r->op_count--;
    if (!name_op(r, op)) {
        r->failed = true;
    }
    op->ts = ts;
    op->content = content;
    op->missing = ae_all_members(r);
    op->sent_at = 0;
}

uint64_t ae_all_members(const tb_replica *r)
{
    return r->view.count == TB_REPLICAS_MAX ? UINT64_MAX : (UINT64_C(1) << r->view.count) - 1;
}

static void tell_failed(tb_replica *r, uint32_t place, const ae_op *op)
{
    cairn_pack *out = ae_tell(r, place);

    cairn_pack_u8(out, AE_FAILED);
    cairn_pack_u64(out, op->id);
    cairn_pack_u64(out, op->client);
    cairn_pack_u64(out, op->sequence);
    cairn_pack_text(out, op->request == NULL ? "" : op->request->write.key,
                    op->request == NULL ? 0 : op->request->write.key_bytes);
}

static void tell_op(tb_replica *r, uint32_t place, const ae_op *op)
{
    if (op->cell == NULL) {
        tell_failed(r, place, op);
    } else {
        ae_write write = ae_content(op->cell);

        ae_tell_write(r, place, op, &write);
    }
}

void ae_tell_missing(tb_replica *r, ae_op *op, uint64_t now)
{
    for (uint32_t i = 0; i < r->view.count; i++) {
        if (i != r->place && (op->missing >> i & 1) != 0) {
            tell_op(r, i, op);
        }
    }
    op->sent_at = now;
}

void ae_tell_late(tb_replica *r, uint32_t place)
{
    for (const ae_op *op = r->ops; op != NULL; op = op->next) {
        if ((op->missing >> place & 1) != 0) {
            tell_op(r, place, op);
        }
    }
}

ae_op *ae_begin_op(tb_replica *r, ae_cell *cell, tb_version ts, ae_wait *request, uint64_t now)
{
    ae_op *op = calloc(1, sizeof *op);

    if (op == NULL || !name_op(r, op)) {
        free(op);
        r->failed = true;
        return NULL;
    }
    op->cell = cell;
    op->ts = ts;
    op->missing = ae_all_members(r);
    op->request = request;
    if (request != NULL) {
        op->client = request->request.client;
        op->sequence = request->request.sequence;
    } else if (cell != NULL) {
        op->client = cell->client;
        op->sequence = cell->sequence;
    }
    op->before = r->ops_end;
    *(r->ops_end == NULL ? &r->ops : &r->ops_end->next) = op;
    r->ops_end = op;
    if (cell != NULL) {
        op->content = cell->ts;
        cell->op = cell->op == NULL && !cell->valid && ae_order(ts, cell->ts) == 0 ? op : cell->op;
    }
    ae_tell_missing(r, op, now);
    ae_owe(r, r->logged, op->id, r->place); /* the value is on disk then, and who has asked for it */
    return op;
}

void ae_drop_op(tb_replica *r, ae_op *op)
{
    *(op->before == NULL ? &r->ops : &op->before->next) = op->next;
    *(op->next == NULL ? &r->ops_end : &op->next->before) = op->before;
    *place_of(r, op->id) = NULL;
    r->op_count--;
    if (op->cell != NULL && op->cell->op == op) {
        op->cell->op = NULL;
    }
    free(op);
}

void ae_answer_op(tb_replica *r, ae_op *op)
{
    if (op->request != NULL) {
        ae_answer_write(r, op->request, op->ts);
    }
    ae_drop_op(r, op);
}

/* H3: all have it. That all know of an earlier request of the key (H4) says less: another member may have written the
 * value once more, with a later timestamp. */
static void finish(tb_replica *r, ae_op *op, uint64_t now)
{
    ae_cell *cell = op->cell;
    bool own = ae_order(op->ts, op->content) == 0;
    bool makes_valid = cell != NULL && own && !cell->valid && ae_order(cell->ts, op->content) == 0;

    if (cell == NULL && op->request != NULL) {
        ae_refuse(r, op->request, CAIRN_E_MISMATCH, "");
        op->request = NULL;
    }
    ae_answer_op(r, op);
    if (!makes_valid) {
        return;
    }
    ae_make_valid(cell);
    for (uint32_t i = 0; i < r->view.count; i++) {
        if (i != r->place) {
            cairn_pack *out = ae_tell(r, i);

            cairn_pack_u8(out, AE_VALID);
            cairn_pack_u64(out, cell->ts.number);
            cairn_pack_u32(out, cell->ts.replica);
            cairn_pack_text(out, cell->entry.key, cell->entry.key_bytes);
        }
    }
    ae_wake(r, cell, now);
}

void ae_acknowledged(tb_replica *r, uint64_t id, uint32_t place, uint64_t now)
{
    ae_op *op = ae_op_of(r, id);

    if (op != NULL) {
        op->missing &= ~(UINT64_C(1) << place);
        op->silent = 0;
        if (op->missing == 0) {
            finish(r, op, now);
        }
    }
}

/* A later write takes the place of what this replica is telling all. */
void ae_overwritten(tb_replica *r, ae_cell *cell, const ae_write *write, uint64_t now)
{
    ae_op *op = cell->op;
    ae_wait *request;

    if (op == NULL) {
        return;
    }
    cell->op = NULL;
    request = op->request;
    if (request == NULL || ae_order(write->base, op->ts) >= 0) {
        ae_answer_op(r, op); /* it was valid there, so all have it */
    } else if (op->client != 0 && write->client == op->client && write->sequence == op->sequence) {
        ae_raise_op(r, op, write->ts, write->ts);
        cell->op = op;
    } else if (request->write.kind == TB_CAS) { /* it failed, and looks again when the key is valid */
        op->request = NULL;
        ae_drop_op(r, op);
        ae_queue(r, cell, request, now);
    }
}

/* --- what is to be acknowledged when it is on disk --- */

void ae_owe(tb_replica *r, uint64_t logged, uint64_t id, uint32_t place)
{
    if (r->owed_count == r->owed_room) {
        size_t room = r->owed_room == 0 ? 64 : r->owed_room * 2;
        ae_owed *owed = malloc(room * sizeof *owed);

        if (owed == NULL) {
            r->failed = true;
            return;
        }
        for (size_t i = 0; i < r->owed_count; i++) {
            owed[i] = r->owed[(r->owed_first + i) & (r->owed_room - 1)];
        }
        free(r->owed);
        r->owed = owed;
        r->owed_room = room;
        r->owed_first = 0;
    }
    r->owed[(r->owed_first + r->owed_count++) & (r->owed_room - 1)] =
        (ae_owed){.logged = logged, .id = id, .place = place};
}

static void pay(tb_replica *r, uint64_t now)
{
    while (r->owed_count > 0 && r->owed[r->owed_first].logged <= r->durable) {
        ae_owed owed = r->owed[r->owed_first];

        r->owed_first = (r->owed_first + 1) & (r->owed_room - 1);
        r->owed_count--;
        if (owed.place == r->place) {
            ae_acknowledged(r, owed.id, r->place, now);
        } else {
            cairn_pack *out = ae_tell(r, owed.place);

            cairn_pack_u8(out, AE_ACK);
            cairn_pack_u64(out, owed.id);
        }
    }
    if (r->owes_piece && r->piece_logged <= r->durable) {
        cairn_pack *out = ae_tell(r, r->giver);

        r->owes_piece = false;
        cairn_pack_u8(out, AE_GOT);
        cairn_pack_u64(out, r->giver_copy);
        cairn_pack_u32(out, r->life);
        cairn_pack_u32(out, r->pieces);
    }
}

/* The end of every event. */
bool ae_end_event(tb_replica *r, uint64_t now)
{
    pay(r, now);
    for (uint32_t i = 0; i < r->view.count; i++) {
        send(r, i);
    }
    return !r->failed;
}
