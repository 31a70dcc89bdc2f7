/* The primary's part: it ships its records, or a copy of the table, to the other members, and knows how
 * far each of them is. */
#include "extras/tables/replication/primary_lazy/parts.h"

enum { WINDOW = 8 };

bool pl_established(const tb_replica *r)
{
    const pl_order *o = &r->order;

    return r->leading && r->durable >= o->epochs[o->epoch_count - 1].number;
}

static bool send_start(tb_replica *r, pl_peer *peer)
{
    const pl_order *o = &r->order;
    uint32_t first = o->epoch_count > PL_EPOCHS_TOLD ? o->epoch_count - PL_EPOCHS_TOLD : 0;
    cairn_pack pack = pl_message(r, PL_START);

    cairn_pack_u32(&pack, o->epoch_count - first);
    for (uint32_t i = first; i < o->epoch_count; i++) {
        cairn_pack_u64(&pack, o->epochs[i].epoch);
        cairn_pack_u64(&pack, o->epochs[i].number);
    }
    peer->sent_at = r->now;
    return tb_ship(&r->host, &r->stats, peer->id, &pack);
}

/* Records behind what was sent, as many as go into one message; none of them is a sign of life. */
static bool send_batch(tb_replica *r, pl_peer *peer)
{
    cairn_pack *pack = &r->batch;

    pl_begin_message(r, PL_BATCH, pack);
    cairn_pack_u64(pack, r->order.safe);
    cairn_pack_u64(pack, r->durable);
    cairn_pack_u64(pack, peer->echo.life);
    cairn_pack_u64(pack, r->now < r->lease ? peer->echo.time : 0);
    if (peer->sent <= peer->got) {
        peer->heard_at = r->now;
    }
    while (peer->sent < r->durable) {
        const pl_record *record = pl_record_at(&r->order, peer->sent + 1);

        if (!tb_batch_add(pack, record->of->data, record->bytes)) {
            break;
        }
        peer->sent++;
    }
    peer->sent_at = r->now;
    return tb_send(&r->host, &r->stats, peer->id, pack);
}

static bool send_piece(tb_replica *r, pl_peer *peer)
{
    cairn_pack pack = pl_message(r, PL_TABLE);

    peer->sent_at = r->now;
    return tb_copy_ship(&r->host, &r->stats, peer->id, &peer->copy, &pack);
}

static bool begin_copy(tb_replica *r, pl_peer *peer)
{
    if (peer->copy.data.data != NULL) {
        return true;
    }
    peer->copy.number = r->order.applied;
    peer->copy.at = 0;
    return pl_image(&r->order, false, &peer->copy.data) && send_piece(r, peer);
}

bool pl_ship(tb_replica *r, pl_peer *peer)
{
    bool late = r->now >= peer->sent_at + r->options.again;
    bool good = true;

    if (peer->copy.data.data != NULL) {
        return !late || send_piece(r, peer);
    }
    if (!peer->started) {
        return !late || send_start(r, peer);
    }
    if (peer->sent > peer->got && r->now >= peer->heard_at + r->options.again) {
        peer->sent = peer->got;
        peer->lagging = true;
    }
    if (peer->sent + 1 < r->order.first) {
        return begin_copy(r, peer);
    }
    for (int i = 0; good && peer->sent < r->durable && i < (peer->lagging ? 1 : WINDOW); i++) {
        if (peer->lagging && peer->sent > peer->got) {
            break;
        }
        good = send_batch(r, peer);
        late = false;
    }
    return good && (!late || send_batch(r, peer));
}

/* All have the records up to here, those too that join: the next primary may be one of them. */
void pl_find_safe(tb_replica *r)
{
    uint64_t safe = r->durable;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        uint64_t have = r->peers[i].started ? r->peers[i].have : 0;

        safe = have < safe ? have : safe;
    }
    r->order.safe = safe > r->order.safe ? safe : r->order.safe;
    pl_trim(&r->order);
}

/* A member that joins has what was durable a period ago: it is as good as the others. */
void pl_find_caught_up(tb_replica *r)
{
    if (r->now < r->mark_at + r->options.again) {
        return;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].joining && r->peers[i].started && r->peers[i].have >= r->mark) {
            r->host.caught_up(r->host.context, r->peers[i].id);
        }
    }
    r->mark = r->durable;
    r->mark_at = r->now;
}

bool pl_hear_have(tb_replica *r, pl_peer *peer, cairn_unpack *in)
{
    int how = cairn_unpack_u8(in);
    uint64_t have = cairn_unpack_u64(in);
    uint64_t received = cairn_unpack_u64(in);
    uint64_t life = cairn_unpack_u64(in);
    uint64_t echo = cairn_unpack_u64(in);

    if (in->bad || !pl_established(r)) {
        return true;
    }
    received = received < r->durable ? received : r->durable;
    tb_echo_hear(&peer->echo, life, echo);
    if (how == PL_NEEDS_START) {
        peer->started = false;
        return send_start(r, peer);
    }
    if (how == PL_NEEDS_COPY) {
        return begin_copy(r, peer);
    }
    if (!peer->started) {
        peer->started = true;
        peer->have = have;
        peer->got = peer->sent = received;
        peer->heard_at = r->now;
    }
    peer->have = have > peer->have ? have : peer->have;
    if (received > peer->got) {
        peer->heard_at = r->now;
        peer->lagging = false;
    }
    peer->got = received; /* less than before, if it has begun anew or this word is late */
    if (how == PL_GAP || received > peer->sent) {
        peer->sent = received;
    }
    pl_find_safe(r);
    return true;
}

bool pl_hear_got(tb_replica *r, pl_peer *peer, cairn_unpack *in)
{
    uint64_t number = cairn_unpack_u64(in);

    if (!tb_copy_out_got(&peer->copy, number, cairn_unpack_u64(in))) {
        return true;
    }
    if (peer->copy.at < peer->copy.data.bytes) {
        return send_piece(r, peer);
    }
    tb_copy_out_end(&peer->copy);
    peer->started = true;
    peer->got = peer->sent = number;
    peer->heard_at = r->now;
    return true;
}

bool pl_leads(const tb_replica *r)
{
    return r->leading;
}

void pl_hurry(tb_replica *r, uint64_t ship, uint64_t again)
{
    r->options.ship = ship;
    r->options.again = again;
    r->ship_at = r->now;
}

uint64_t pl_lacking(const tb_replica *r)
{
    uint64_t bits = 0;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        const pl_peer *peer = &r->peers[i];

        if (!peer->joining && peer->got < r->durable && peer->id < TB_REPLICAS_MAX) {
            bits |= UINT64_C(1) << peer->id;
        }
    }
    return bits;
}
