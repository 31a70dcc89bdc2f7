/* The part of the other members: they take the primary's records in order, and take back what it does
 * not have. */
#include "extras/tables/replication/primary_lazy/parts.h"

bool pl_say_have(tb_replica *r, int how)
{
    cairn_pack pack = pl_message(r, PL_HAVE);

    r->said = r->durable;
    cairn_pack_u8(&pack, (uint8_t)how);
    cairn_pack_u64(&pack, r->said);
    cairn_pack_u64(&pack, r->order.last);
    cairn_pack_u64(&pack, r->options.seed);
    cairn_pack_u64(&pack, r->now);
    return tb_ship(&r->host, &r->stats, r->view.primary, &pack);
}

/* What was durable here may have been acknowledged. */
static void tell_lost(void *context, const pl_head *head, const pl_change *change)
{
    tb_replica *r = context;
    tb_loss loss = {.why = "failover", .epoch = head->epoch, .version = {head->number, head->replica}};

    if (head->number <= r->durable) {
        loss.write = (tb_write){.kind = change->gone ? TB_DELETE : TB_PUT,
                                .key = change->key,
                                .key_bytes = change->key_bytes,
                                .value = change->value,
                                .bytes = change->bytes};
        r->stats.lost++;
        r->host.lost(r->host.context, &loss);
    }
}

static void forget_pending(tb_replica *r, uint64_t after)
{
    while (r->pending.count > 0 &&
           ((pl_pending *)tb_queue_at(&r->pending, r->pending.count - 1, sizeof(pl_pending)))->number > after) {
        r->pending.count--;
    }
    r->durable = r->durable < after ? r->durable : after;
    r->said = r->said < after ? r->said : after;
}

static bool take_back(tb_replica *r, uint64_t to)
{
    cairn_pack pack = {0};
    bool good = pl_take_back(&r->order, to, tell_lost, r);

    r->order.safe = r->order.safe < to ? r->order.safe : to;
    forget_pending(r, to);
    cairn_pack_u8(&pack, PL_BACK);
    cairn_pack_u64(&pack, to);
    good = good && cairn_pack_ok(&pack);
    if (good) {
        pl_log_part(r, pack.data, pack.bytes);
    }
    free(pack.data);
    return good;
}

bool pl_hear_start(tb_replica *r, cairn_unpack *in)
{
    uint32_t count = cairn_unpack_u32(in);
    pl_epoch *epochs = NULL;

    if (r->started) {
        return pl_say_have(r, PL_FINE);
    }
    if (in->bad || count == 0 || count > PL_EPOCHS_TOLD) {
        return true;
    }
    epochs = malloc(count * sizeof(pl_epoch));
    for (uint32_t i = 0; epochs != NULL && i < count; i++) {
        epochs[i].epoch = cairn_unpack_u64(in);
        epochs[i].number = cairn_unpack_u64(in);
    }
    if (epochs == NULL || in->bad || epochs[count - 1].epoch != r->view.epoch) {
        bool good = epochs != NULL;

        free(epochs);
        return good;
    }
    r->common = pl_common(&r->order, epochs, count);
    free(epochs);
    if (r->common < r->order.last && (r->common + 1 < r->order.first || r->common < r->order.safe)) {
        r->awaits_copy = true;
        return pl_say_have(r, PL_NEEDS_COPY);
    }
    if (r->common < r->order.last && !take_back(r, r->common)) {
        return false;
    }
    r->started = true;
    return pl_answer_reads(r) && pl_say_have(r, PL_FINE);
}

bool pl_hear_batch(tb_replica *r, cairn_unpack *in)
{
    uint64_t safe = cairn_unpack_u64(in);
    uint64_t told = cairn_unpack_u64(in);
    bool mine = cairn_unpack_u64(in) == r->options.seed;
    uint64_t echo = cairn_unpack_u64(in);
    uint64_t before = r->order.last;
    bool gap = false;

    if (!r->started) {
        return pl_say_have(r, PL_NEEDS_START);
    }
    while (!gap && cairn_unpack_left(in) > 0) {
        size_t bytes = 0;
        const uint8_t *data = cairn_unpack_text(in, &bytes);
        pl_head head;

        gap = data == NULL || !pl_head_read(data, bytes, &head) || head.number > r->order.last + 1;
        if (!gap && head.number == r->order.last + 1 &&
            (!pl_append(&r->order, data, bytes) || !pl_log_shipped(r, data, bytes, head.number))) {
            return false;
        }
    }
    r->told = told > r->told ? told : r->told;
    if (!pl_apply(&r->order, r->order.last)) {
        return false;
    }
    safe = safe < r->order.last ? safe : r->order.last;
    r->order.safe = safe > r->order.safe ? safe : r->order.safe;
    pl_trim(&r->order);
    tb_fresh_hear(&r->fresh, mine ? echo : 0, told);
    tb_fresh_has(&r->fresh, r->order.applied);
    if (r->order.last > before && !pl_answer_reads(r)) {
        return false;
    }
    return pl_say_have(r, gap ? PL_GAP : PL_FINE);
}

/* --- a copy of the table --- */

/* The order's own part is told as lost. What is not kept of it is told as far as the table has it.
 * The rest was deleted, or replaced by others that are lost: it is counted. */
static void tell_own_part(tb_replica *r)
{
    uint64_t missing = r->order.first > r->common + 1 ? r->order.first - r->common - 1 : 0;

    for (uint64_t i = r->order.last; i >= r->order.first && i > r->common; i--) {
        pl_head head = pl_head_of(pl_record_at(&r->order, i));
        pl_change change;

        for (uint32_t j = 0; j < head.count && pl_change_read(&head, &change); j++) {
            tell_lost(r, &head, &change);
        }
    }
    for (tb_entry *at = tb_map_next(&r->order.map, NULL); at != NULL; at = tb_map_next(&r->order.map, at)) {
        const pl_value *value = &((pl_entry *)at)->value;
        pl_head head = {.number = value->version.number, .replica = value->version.replica};

        if (head.number > r->common && head.number < r->order.first) {
            head.epoch = pl_epoch_of(&r->order, head.number);
            missing -= missing > 0;
            tell_lost(
                r, &head,
                &(pl_change){.key = at->key, .key_bytes = at->key_bytes, .value = value->data, .bytes = value->bytes});
        }
    }
    r->stats.lost += missing;
}

bool pl_tell_beyond(tb_replica *r, const pl_epoch *theirs, uint32_t count, bool all_of_them)
{
    if (count > 0 && pl_epoch_of(&r->order, r->order.last) >= theirs[count - 1].epoch) {
        return true; /* it has followed that primary or a later one, and has told its part then */
    }
    r->common = pl_common(&r->order, theirs, count);
    if (r->common == 0 && !all_of_them) {
        return false;
    }
    tell_own_part(r);
    return true;
}

bool pl_follows(const tb_replica *r)
{
    return r->started && !r->leading;
}

static void replace_order(tb_replica *r, const pl_order *order)
{
    tell_own_part(r);
    pl_free(&r->order);
    r->order = *order;
    forget_pending(r, r->common);
}

static bool log_copy(tb_replica *r)
{
    pl_pending pending = {tb_copy_log(&r->host, &r->stats, PL_COPY, &r->copy), r->order.last};

    return pending.record != 0 && tb_queue_add(&r->pending, &pending, sizeof pending);
}

static bool install(tb_replica *r)
{
    pl_order order = {.first = 1};
    cairn_status status = pl_image_load(&order, r->copy.data, r->copy.bytes);
    bool good = status == CAIRN_OK;

    if (!good) {
        pl_free(&order);
        tb_copy_in_end(&r->copy); /* damaged: it is asked for again */
        return status != CAIRN_E_NOMEM;
    }
    r->common = r->started ? r->order.last : r->common;
    replace_order(r, &order);
    good = log_copy(r);
    tb_copy_in_end(&r->copy);
    r->awaits_copy = false;
    r->started = true;
    return good && pl_answer_reads(r);
}

/* Its number is that of the last record in it. */
bool pl_hear_copy(tb_replica *r, cairn_unpack *in)
{
    cairn_pack pack = {0};
    uint64_t number = 0;
    uint64_t total = 0;

    if (!r->started && !r->awaits_copy) {
        return pl_say_have(r, PL_NEEDS_START);
    }
    if (!tb_copy_in_add(&r->copy, in, false)) {
        return in->bad;
    }
    number = r->copy.number;
    total = r->copy.bytes;
    if (r->started && number <= r->order.last) {
        tb_copy_in_end(&r->copy); /* it is here already */
    } else if (r->copy.at == total && !install(r)) {
        return false;
    }
    pack = pl_message(r, PL_GOT);
    cairn_pack_u64(&pack, number);
    cairn_pack_u64(&pack, r->started && number <= r->order.last ? total : r->copy.at);
    return tb_ship(&r->host, &r->stats, r->view.primary, &pack);
}
