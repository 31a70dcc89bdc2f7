/* What the members of a table tell each other: own writes, in batches; from time to time a word of what
 * each one has; and what another one lacks by its word. */
#include "extras/tables/replication/any_lazy/parts.h"
#include "extras/tables/replication/common/lazy.h"

enum { WINDOW = 32 };

static uint64_t own_number(const tb_replica *r)
{
    return tb_vector_of(&r->table.have, r->options.self, r->options.generation);
}

void al_end_peer(al_peer *peer)
{
    free(peer->have.dots);
    free(peer->got.dots);
    free(peer->had.dots);
    free(peer->mine.dots);
    free(peer->earlier.dots);
    tb_copy_out_end(&peer->copy);
    *peer = (al_peer){0};
}

/* --- what all have --- */

bool al_has_all(const tb_replica *r, const tb_dot *dot)
{
    if (!tb_vector_has(&r->durable, dot)) {
        return false;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (!r->peers[i].heard || !tb_vector_has(&r->peers[i].have, dot)) {
            return false;
        }
    }
    return true;
}

/* Whoever has lost its disk has another generation. What it had told nobody is gone, when everybody has
 * said what is left. */
bool al_is_lost(const tb_replica *r, const tb_dot *dot)
{
    for (uint32_t i = 0; i < r->view.count; i++) {
        if (r->view.members[i].id == dot->id && r->view.members[i].generation == dot->generation) {
            return false;
        }
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        const al_peer *peer = &r->peers[i];

        if (!peer->heard || tb_vector_has(&peer->have, dot) || tb_vector_has(&peer->got, dot)) {
            return false;
        }
    }
    return true;
}

/* A delete of TB_LAST goes when all have it, and nothing is on its way that is older: here is all that
 * they had when they said so. */
static void forget_deletes(tb_replica *r)
{
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (!r->peers[i].heard || !tb_vector_covers(&r->table.have, &r->peers[i].have)) {
            return;
        }
    }
    while (r->table.gone.count > 0) {
        const al_gone *gone = tb_queue_at(&r->table.gone, 0, sizeof(al_gone));

        if (!al_has_all(r, &gone->dot)) {
            return;
        }
        al_forget_gone(&r->table);
    }
}

static void trim(tb_replica *r)
{
    const tb_vector *all[TB_REPLICAS_MAX + 1] = {&r->durable};

    for (uint32_t i = 0; i < r->peer_count; i++) {
        all[i + 1] = &r->peers[i].have;
    }
    al_trim(&r->table, all, r->peer_count + 1);
}

void al_forget_old(tb_replica *r)
{
    trim(r);
    forget_deletes(r);
}

/* --- saying --- */

static bool copy_vector(tb_vector *to, const tb_vector *from)
{
    to->count = 0;
    for (uint32_t i = 0; i < from->count; i++) {
        if (!tb_vector_raise(to, &from->dots[i])) {
            return false;
        }
    }
    return true;
}

static bool say_word(tb_replica *r, al_peer *peer)
{
    cairn_pack pack = al_message(r, AL_WORD);

    cairn_pack_u64(&pack, r->options.seed);
    cairn_pack_u64(&pack, r->now);
    cairn_pack_u64(&pack, peer->echo.life);
    cairn_pack_u64(&pack, peer->echo.time);
    cairn_pack_u64(&pack, own_number(r));
    tb_vector_save(&r->durable, &pack);
    for (uint32_t i = 0; i < r->durable.count; i++) {
        const al_kept *kept = al_kept_of(&r->table, &r->durable.dots[i]);

        cairn_pack_u64(&pack, kept == NULL ? 0 : kept->floor);
    }
    tb_vector_save(&r->table.have, &pack);
    return tb_ship(&r->host, &r->stats, peer->id, &pack);
}

/* Writes of one replica after `number`, in at most `most` messages; returns how far they went. */
static bool send_writes(tb_replica *r, al_peer *peer, const tb_dot *origin, uint64_t *number, int most)
{
    const al_kept *kept = al_kept_of(&r->table, origin);
    size_t at = kept == NULL ? 0 : al_after(kept, *number);
    uint64_t last = tb_vector_of(&r->table.have, origin->id, origin->generation);

    if (kept == NULL) {
        return false;
    }
    while (*number < last && *number >= kept->floor && most-- > 0) {
        al_begin_message(r, AL_BATCH, &r->batch);
        while (*number < last) {
            const al_record *record = tb_queue_at(&kept->records, at, sizeof(al_record));

            if (!tb_batch_add(&r->batch, record->data, record->bytes)) {
                break;
            }
            *number = record->number;
            at++;
        }
        if (!tb_send(&r->host, &r->stats, peer->id, &r->batch)) {
            return false;
        }
    }
    return true;
}

/* What it lacks, though it was here a period ago; of others' writes two, since they tell it first.
 * A member that gets further is only slow. What it lacks is on its way, and more would slow it.
 *
 * echo: the time of the newest word from here that it had heard. A word that is older than the last
 * repeat causes no other one. After a cut hundreds of such words come at once. */
static bool send_missing(tb_replica *r, al_peer *peer, uint64_t echo)
{
    const bool knows_last = peer->repeated_at == 0 || echo > peer->repeated_at;

    for (uint32_t i = 0; i < r->table.have.count; i++) {
        tb_dot origin = r->table.have.dots[i];
        bool own = origin.id == r->options.self && origin.generation == r->options.generation;
        bool theirs = origin.id == peer->id && origin.generation == peer->generation;
        uint64_t there = tb_vector_of(&peer->got, origin.id, origin.generation);
        uint64_t due = tb_vector_of(own ? &peer->mine : &peer->earlier, origin.id, origin.generation);
        bool stands = there <= tb_vector_of(&peer->had, origin.id, origin.generation);

        if (there < due && !theirs && stands && knows_last) {
            peer->repeated_at = r->now;
            if (!send_writes(r, peer, &origin, &there, WINDOW)) {
                return false;
            }
        }
        if (own && there > peer->sent) {
            peer->sent = there;
        }
    }
    return true;
}

/* --- copies --- */

static bool send_piece(tb_replica *r, al_peer *peer)
{
    cairn_pack pack = al_message(r, AL_COPY);

    peer->copy_at = r->now;
    return tb_copy_ship(&r->host, &r->stats, peer->id, &peer->copy, &pack);
}

static bool hear_ask(tb_replica *r, al_peer *peer)
{
    if (peer->copy.data.data != NULL) {
        return true;
    }
    peer->copy.number = r->now ^ r->options.seed;
    peer->copy.at = 0;
    return al_image(&r->table, false, &peer->copy.data) && send_piece(r, peer);
}

static bool hear_got(tb_replica *r, al_peer *peer, cairn_unpack *in)
{
    uint64_t number = cairn_unpack_u64(in);

    if (!tb_copy_out_got(&peer->copy, number, cairn_unpack_u64(in))) {
        return true;
    }
    if (peer->copy.at < peer->copy.data.bytes) {
        return send_piece(r, peer);
    }
    tb_copy_out_end(&peer->copy);
    return true;
}

static bool log_copy(tb_replica *r)
{
    al_pending pending = {.record = tb_copy_log(&r->host, &r->stats, AL_PIECE, &r->copy)};

    return pending.record != 0 && tb_queue_add(&r->pending, &pending, sizeof pending);
}

static bool merge_copy(tb_replica *r)
{
    al_table other = {.rule = r->options.merge};
    cairn_status status = al_image_load(&other, r->copy.data, r->copy.bytes);
    bool good = status != CAIRN_E_NOMEM;

    if (status == CAIRN_OK) {
        good = copy_vector(&r->copied, &other.have) && al_merge(&r->table, &other) && log_copy(r);
    }
    al_free(&other);
    tb_copy_in_end(&r->copy);
    return good && al_answer_reads(r);
}

static bool hear_copy(tb_replica *r, const al_peer *peer, cairn_unpack *in)
{
    cairn_pack pack = {0};
    uint64_t number = 0;
    uint64_t at = 0;

    if (peer->id != r->copy_from || r->copied.count > 0) {
        return true;
    }
    if (!tb_copy_in_add(&r->copy, in, false)) {
        return in->bad;
    }
    r->copy_heard = r->now;
    number = r->copy.number;
    at = r->copy.at;
    if (r->copy.at == r->copy.bytes && !merge_copy(r)) {
        return false;
    }
    pack = al_message(r, AL_GOT);
    cairn_pack_u64(&pack, number);
    cairn_pack_u64(&pack, at);
    return tb_ship(&r->host, &r->stats, peer->id, &pack);
}

/* The peer has writes that it does not keep any more. One copy at a time is enough. */
static bool ask_for_copy(tb_replica *r, const al_peer *peer)
{
    cairn_pack pack = {0};

    if (r->copied.count > 0 || (r->copy_from != TB_NOBODY && r->now < r->copy_heard + 4 * r->options.again)) {
        return true;
    }
    r->copy_from = peer->id;
    r->copy_heard = r->now;
    pack = al_message(r, AL_ASK);
    return tb_ship(&r->host, &r->stats, peer->id, &pack);
}

/* --- hearing --- */

/* What is not kept there may be on its way here from others. */
static bool is_stuck(const tb_replica *r, al_peer *peer, bool lacks)
{
    peer->lacking = lacks ? peer->lacking + 1 : 0;
    return peer->lacking > 2 || (lacks && r->joining);
}

static void look_how_fresh(const tb_replica *r, al_peer *peer)
{
    tb_fresh_has(&peer->fresh, tb_vector_of(&r->table.have, peer->id, peer->generation));
}

static bool hear_word(tb_replica *r, al_peer *peer, cairn_unpack *in)
{
    uint64_t life = cairn_unpack_u64(in);
    uint64_t theirs = cairn_unpack_u64(in);
    bool mine = cairn_unpack_u64(in) == r->options.seed;
    uint64_t echo = cairn_unpack_u64(in);
    uint64_t number = cairn_unpack_u64(in);
    tb_vector have = {0};
    bool lacks = false;
    bool good = tb_vector_load(&have, in);

    for (uint32_t i = 0; good && i < have.count; i++) {
        uint64_t floor = cairn_unpack_u64(in);

        lacks = lacks || floor > tb_vector_of(&r->table.have, have.dots[i].id, have.dots[i].generation);
    }
    peer->got.count = 0;
    good = good && tb_vector_load(&peer->got, in);
    if (!good || in->bad) {
        free(have.dots);
        peer->got.count = 0;
        return in->bad;
    }
    tb_echo_hear(&peer->echo, life, theirs);
    tb_fresh_hear(&peer->fresh, mine ? echo : 0, number);
    look_how_fresh(r, peer);
    for (uint32_t i = 0; good && i < have.count; i++) {
        good = tb_vector_raise(&peer->have, &have.dots[i]);
    }
    free(have.dots);
    if (good && !peer->heard) {
        peer->heard = true;
        peer->sent = tb_vector_of(&peer->got, r->options.self, r->options.generation);
    }
    good = good && send_missing(r, peer, mine ? echo : 0) && copy_vector(&peer->had, &peer->got) &&
           copy_vector(&peer->earlier, &peer->mine) && copy_vector(&peer->mine, &r->table.have) &&
           (!is_stuck(r, peer, lacks) || ask_for_copy(r, peer));
    al_forget_old(r);
    if (peer->joining && tb_vector_covers(&peer->have, &peer->earlier) && peer->earlier.count > 0) {
        r->host.caught_up(r->host.context, peer->id);
    }
    return good && al_answer_reads(r);
}

/* 1: taken, 0: not the next one of its replica, -1: no memory. */
static int take_write(tb_replica *r, const uint8_t *data, size_t bytes)
{
    al_write write;
    uint64_t have = 0;
    int result = 0;

    if (!al_write_read(data, bytes, &write)) {
        return 0;
    }
    have = tb_vector_of(&r->table.have, write.dot.id, write.dot.generation);
    if (write.dot.number <= have) {
        result = 1;
    } else if (write.before <= have) {
        result =
            al_keep(&r->table, &write, data, bytes) && al_apply(&r->table, &write) && al_log(r, data, bytes, &write.dot)
                ? 1
                : -1;
    }
    al_write_end(&write);
    return result;
}

static bool hear_batch(tb_replica *r, cairn_unpack *in)
{
    int taken = 1;

    while (taken > 0 && cairn_unpack_left(in) > 0) {
        size_t bytes = 0;
        const uint8_t *data = cairn_unpack_text(in, &bytes);

        taken = data == NULL ? 0 : take_write(r, data, bytes);
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        look_how_fresh(r, &r->peers[i]);
    }
    return taken >= 0 && al_answer_reads(r);
}

bool al_hear(tb_replica *r, al_peer *peer, int kind, cairn_unpack *in)
{
    switch (kind) {
    case AL_WORD:
        return hear_word(r, peer, in);
    case AL_BATCH:
        return hear_batch(r, in);
    case AL_ASK:
        return hear_ask(r, peer);
    case AL_COPY:
        return hear_copy(r, peer, in);
    case AL_GOT:
        return hear_got(r, peer, in);
    default:
        return true;
    }
}

/* --- time --- */

static bool has_more(const tb_replica *r, const al_peer *peer)
{
    return peer->heard && peer->sent < own_number(r);
}

bool al_tick(tb_replica *r)
{
    tb_dot own = {r->options.self, r->options.generation, 0};
    bool word = r->now >= r->word_at;
    bool good = true;

    for (uint32_t i = 0; i < r->peer_count && good; i++) {
        al_peer *peer = &r->peers[i];

        if (r->now >= r->ship_at && has_more(r, peer)) {
            good = send_writes(r, peer, &own, &peer->sent, WINDOW);
        }
        if (good && peer->copy.data.data != NULL && r->now >= peer->copy_at + r->options.again) {
            good = send_piece(r, peer);
        }
        if (good && word) {
            good = say_word(r, peer);
        }
    }
    r->ship_at = r->now >= r->ship_at ? r->now + r->options.ship : r->ship_at;
    r->word_at = word ? r->now + r->options.again : r->word_at;
    return good;
}

uint64_t al_next_tick(const tb_replica *r)
{
    uint64_t next = r->peer_count == 0 ? UINT64_MAX : r->word_at;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (has_more(r, &r->peers[i])) {
            next = r->ship_at < next ? r->ship_at : next;
        }
    }
    return next;
}

void al_hurry(tb_replica *r, uint64_t ship, uint64_t again)
{
    r->options.ship = ship;
    r->options.again = again;
    r->ship_at = r->word_at = r->now;
}

uint64_t al_lacking(const tb_replica *r)
{
    uint64_t bits = 0;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        const al_peer *peer = &r->peers[i];
        uint64_t there = tb_vector_of(&peer->got, r->options.self, r->options.generation);

        if (!peer->joining && there < own_number(r) && peer->id < TB_REPLICAS_MAX) {
            bits |= UINT64_C(1) << peer->id;
        }
    }
    return bits;
}
