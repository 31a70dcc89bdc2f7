/* A copy of the table for a member that joins any_eager.
 *
 * All writers of the view wait for a joining member as well. So it gets all later writes by itself,
 * and the copy has to hold only what was there when the view began here. The first full member of
 * the view sends it, piece by piece: first what clients have asked for, then the values. The order
 * does not matter, since the later timestamp wins. */
#include "extras/tables/replication/any_eager/any_eager.h"
#include "extras/tables/replication/common/limits.h"

enum { CLIENT_BYTES = 28 };

static bool gives(const tb_replica *r)
{
    for (uint32_t i = 0; i < r->view.count; i++) {
        if (!r->view.members[i].joining) {
            return r->member && i == r->place;
        }
    }
    return false;
}

static void drop(ae_copy *copy)
{
    free(copy->cells);
    free(copy->clients.data);
    *copy = (ae_copy){0};
}

void ae_drop_copies(tb_replica *r)
{
    for (uint32_t i = 0; i < TB_REPLICAS_MAX; i++) {
        drop(&r->copies[i]);
    }
    for (uint32_t i = 0; i < r->view.count && gives(r); i++) {
        r->copies[i].wanted = r->view.members[i].joining;
    }
}

static void pack_clients(tb_replica *r, cairn_pack *pack)
{
    for (tb_entry *at = tb_map_next(&r->clients.map, NULL); at != NULL; at = tb_map_next(&r->clients.map, at)) {
        const tb_client *of = (const tb_client *)at;

        for (uint32_t i = 0; i < of->room; i++) {
            if (of->done[i].sequence != 0) {
                cairn_pack_bytes(pack, at->key, sizeof(uint64_t));
                cairn_pack_u64(pack, of->done[i].sequence);
                cairn_pack_u64(pack, of->done[i].number);
                cairn_pack_u32(pack, of->done[i].status);
            }
        }
    }
    r->failed = r->failed || !cairn_pack_ok(pack);
}

/* A compare-and-set that is not decided is told with its value only. When another one wins, who has the value
 * forgets the request with it. Told by itself it would count as done. */
static void hide_undecided(tb_replica *r, bool hide)
{
    for (tb_entry *at = tb_map_next(&r->map, NULL); at != NULL; at = tb_map_next(&r->map, at)) {
        const ae_cell *cell = (const ae_cell *)at;
        tb_version ts;

        if (!cell->cas || cell->valid || cell->client == 0) {
            continue;
        }
        tb_known known = ae_known(r, cell->client, cell->sequence, &ts);

        if (hide && known == TB_KNOWN && ae_order(ts, cell->ts) == 0) {
            tb_clients_undo(&r->clients, cell->client, cell->sequence, ts.number);
        } else if (!hide && known == TB_UNKNOWN) {
            ae_remember(r, cell->client, cell->sequence, cell->ts, false);
        }
    }
}

static void begin_piece(ae_copy *copy)
{
    copy->next_cell = copy->cell_count;
    copy->next_client = copy->clients.bytes;
}

static void begin(tb_replica *r, ae_copy *copy, uint32_t life)
{
    drop(copy);
    copy->wanted = true;
    copy->name = (uint64_t)r->life << 32 | ++r->copy_count;
    copy->life = life;
    copy->cells = tb_map_sorted(&r->map, "", 0, NULL, 0, &copy->cell_count);
    r->failed = r->failed || (copy->cells == NULL && copy->cell_count > 0);
    hide_undecided(r, true);
    pack_clients(r, &copy->clients);
    hide_undecided(r, false);
    begin_piece(copy);
}

/* When it is sent again values may have become shorter. It must not hold more than before: that one
 * may be there. */
static void send_piece(tb_replica *r, uint32_t place, uint64_t now)
{
    ae_copy *copy = &r->copies[place];
    size_t client = copy->client, cell = copy->cell;
    cairn_pack *out;
    size_t begin_bytes;

    ae_make_room(r, place, TB_PIECE + TB_KEY_MAX + TB_VALUE_MAX);
    out = ae_tell(r, place);
    begin_bytes = out->bytes;
    for (; client < copy->next_client && out->bytes - begin_bytes < TB_PIECE; client += CLIENT_BYTES) {
        cairn_pack_u8(out, AE_DONE);
        cairn_pack_bytes(out, copy->clients.data + client, CLIENT_BYTES);
    }
    for (; cell < copy->next_cell && out->bytes - begin_bytes < TB_PIECE; cell++) {
        const ae_cell *there = (const ae_cell *)copy->cells[cell];
        ae_write write = ae_content(there);

        write.flags |= there->valid ? AE_VALID_THERE : 0;
        cairn_pack_u8(out, AE_WRITE);
        cairn_pack_u64(out, 0);
        ae_pack_write(out, &write);
    }
    copy->next_client = client;
    copy->next_cell = cell;
    cairn_pack_u8(out, AE_PIECE);
    cairn_pack_u64(out, copy->name);
    cairn_pack_u32(out, copy->piece);
    cairn_pack_u8(out, copy->next_cell == copy->cell_count && copy->next_client == copy->clients.bytes);
    copy->sent_at = now;
}

void ae_copy_on(tb_replica *r, uint64_t now)
{
    for (uint32_t i = 0; i < r->view.count && r->durable >= r->begun; i++) {
        ae_copy *copy = &r->copies[i];

        if (copy->done && now >= copy->said_at + r->options.again) {
            copy->said_at = now;
            r->host.caught_up(r->host.context, r->view.members[i].id);
        } else if (copy->wanted && !copy->done && now >= copy->sent_at + r->options.again) {
            if (copy->sent_at == 0) {
                begin(r, copy, 0);
            }
            send_piece(r, i, now);
        }
    }
}

uint64_t ae_copy_due(const tb_replica *r)
{
    uint64_t due = UINT64_MAX;

    for (uint32_t i = 0; i < r->view.count && r->durable >= r->begun; i++) {
        const ae_copy *copy = &r->copies[i];
        uint64_t at = copy->done ? copy->said_at : copy->sent_at;

        if (copy->wanted && at + r->options.again < due) {
            due = at + r->options.again;
        }
    }
    return due;
}

void ae_hear_done(tb_replica *r, cairn_unpack *in)
{
    uint64_t client = cairn_unpack_u64(in), sequence = cairn_unpack_u64(in);
    tb_version ts = {.number = cairn_unpack_u64(in)}, there;
    tb_known known = ae_known(r, client, sequence, &there);

    ts.replica = cairn_unpack_u32(in);
    if (!in->bad && r->joining && client != 0 &&
        (known == TB_UNKNOWN || (known == TB_KNOWN && ae_order(ts, there) > 0))) {
        ae_remember(r, client, sequence, ts, true);
    }
}

/* The joining member's side. Everything before this item in the message was taken. */
void ae_hear_piece(tb_replica *r, uint32_t place, cairn_unpack *in)
{
    uint64_t name = cairn_unpack_u64(in);
    uint32_t piece = cairn_unpack_u32(in);
    bool last = cairn_unpack_u8(in) != 0;

    if (in->bad || !r->joining || (place == r->giver && name < r->giver_copy)) {
        return;
    }
    if (place != r->giver || name != r->giver_copy) { /* another copy */
        r->pieces = 0;
        r->giver = place;
        r->giver_copy = name;
    }
    if (piece == r->pieces || !r->owes_piece) { /* not again: others write all the time */
        r->piece_logged = r->logged;
        r->owes_piece = true;
    }
    if (piece == r->pieces) {
        r->pieces++;
        if (last && r->complete != r->view.epoch) {
            r->complete = r->view.epoch;
            ae_log_mark(r, AE_COMPLETE, r->complete);
            r->piece_logged = r->logged;
        }
    }
}

/* wanted: the next piece that the member needs. When it was restarted all begins anew. */
void ae_hear_got(tb_replica *r, uint32_t place, cairn_unpack *in, uint64_t now)
{
    ae_copy *copy = &r->copies[place];
    uint64_t name = cairn_unpack_u64(in);
    uint32_t life = cairn_unpack_u32(in), wanted = cairn_unpack_u32(in);

    if (in->bad || !copy->wanted || copy->done || name != copy->name || life < copy->life) {
        return;
    }
    if (life > copy->life && wanted != copy->piece + 1) {
        begin(r, copy, life);
        send_piece(r, place, now);
        return;
    }
    copy->life = life;
    if (wanted != copy->piece + 1) {
        return;
    }
    copy->done = copy->next_cell == copy->cell_count && copy->next_client == copy->clients.bytes;
    copy->piece++;
    copy->cell = copy->next_cell;
    copy->client = copy->next_client;
    if (!copy->done) {
        begin_piece(copy);
        send_piece(r, place, now);
    }
}
