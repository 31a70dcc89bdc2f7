/* What clients ask of a table with a lazy primary copy: writes at the primary, reads anywhere. */
#include "extras/tables/replication/primary_lazy/parts.h"

static void answer(tb_replica *r, uint64_t tag, tb_answer *with)
{
    with->text = with->text == NULL ? "" : with->text;
    r->host.answer(r->host.context, tag, with);
}

static void refuse(tb_replica *r, uint64_t tag, cairn_status status, uint32_t elsewhere, const char *text)
{
    answer(r, tag, &(tb_answer){.status = status, .elsewhere = elsewhere, .text = text});
}

/* Into the token of an answer: a copy of one costs as much as the look-up. */
static void see(tb_token *token, const tb_replica *r, uint64_t number)
{
    token->epoch = pl_epoch_of(&r->order, number);
    token->count = 1;
    token->seen[0] = number;
}

/* --- what a client has seen --- */

/* A record has one place in one epoch. If that epoch ended before it, or has no record in the order
 * that holds, it went with a primary. */
static tb_seen look_up(const tb_replica *r, const tb_token *token)
{
    const pl_order *o = &r->order;
    uint32_t i = o->epoch_count;

    if (token == NULL || token->epoch == 0 || token->count == 0 || token->seen[0] == 0) {
        return TB_SEEN_HERE;
    }
    while (i > 0 && o->epochs[i - 1].epoch > token->epoch) {
        i--;
    }
    if (i == o->epoch_count && (i == 0 || o->epochs[i - 1].epoch < token->epoch)) {
        return TB_SEEN_LATER;
    }
    if (i == 0 || o->epochs[i - 1].epoch != token->epoch ||
        (i < o->epoch_count && token->seen[0] >= o->epochs[i].number)) {
        return TB_SEEN_LOST;
    }
    return token->seen[0] <= o->applied ? TB_SEEN_HERE : TB_SEEN_LATER;
}

static void refuse_lost(tb_replica *r, uint64_t tag)
{
    tb_answer lost = {.status = CAIRN_E_ROLLBACK,
                      .elsewhere = TB_NOBODY,
                      .text = "what this client has seen was lost when its primary failed"};

    see(&lost.token, r, r->order.applied);

    answer(r, tag, &lost);
}

/* --- writes --- */

/* NULL: this table takes it. */
static const char *cannot_write(const tb_request *request)
{
    if (request->write_count == 0 || request->write_count > TB_WRITES_MAX) {
        return "a request has 1 to 128 writes";
    }
    for (uint32_t i = 0; i < request->write_count; i++) {
        const tb_write *write = &request->write[i];

        if (write->kind == TB_ADD || write->kind == TB_REMOVE) {
            return "only a table that any member writes to has counters and sets";
        }
        if (write->key_bytes > TB_KEY_MAX || write->bytes > TB_VALUE_MAX) {
            return "a key has at most 1 KiB, a value at most 32 KiB";
        }
    }
    return NULL;
}

/* The version that the key has once all that is logged is applied. */
static tb_version newest(const tb_replica *r, const tb_write *write)
{
    const pl_entry *entry = pl_find(&r->order, write->key, write->key_bytes);

    if (entry == NULL || (entry->logged != 0 && entry->logged_gone)) {
        return (tb_version){0};
    }
    return entry->logged != 0 ? (tb_version){entry->logged, r->options.self} : entry->value.version;
}

static bool fits(const tb_replica *r, const tb_request *request)
{
    for (uint32_t i = 0; i < request->write_count; i++) {
        const tb_write *write = &request->write[i];
        tb_version version;

        if (write->kind != TB_CAS && write->kind != TB_CHECK) {
            continue;
        }
        version = newest(r, write);
        if (version.number != write->expected.number ||
            (version.number != 0 && version.replica != write->expected.replica)) {
            return false;
        }
    }
    return true;
}

static bool wait_for(tb_replica *r, uint64_t tag, uint64_t number, uint32_t status)
{
    return tb_queue_add(&r->waiting.writers, &(tb_writer){.tag = tag, .number = number, .status = status},
                        sizeof(tb_writer));
}

/* A write that does not fit is a record too, if it may be asked for again: it must get the same answer. */
static bool log_writes(tb_replica *r, const tb_request *request, bool fit, uint64_t *number)
{
    cairn_pack *pack = &r->record;
    uint32_t count = 0;

    for (uint32_t i = 0; fit && i < request->write_count; i++) {
        count += request->write[i].kind != TB_CHECK;
    }
    *number = r->order.last + 1;
    pack->bytes = 0;
    cairn_pack_u8(pack, PL_WRITES);
    cairn_pack_u64(pack, *number);
    cairn_pack_u64(pack, pl_epoch_of(&r->order, r->order.last));
    cairn_pack_u32(pack, r->options.self);
    cairn_pack_u64(pack, request->client);
    cairn_pack_u64(pack, request->sequence);
    cairn_pack_u32(pack, fit ? CAIRN_OK : CAIRN_E_MISMATCH);
    cairn_pack_u32(pack, count);
    for (uint32_t i = 0; fit && i < request->write_count; i++) {
        const tb_write *write = &request->write[i];

        if (write->kind == TB_CHECK) {
            continue;
        }
        cairn_pack_u8(pack, write->kind == TB_DELETE);
        cairn_pack_text(pack, write->key, write->key_bytes);
        cairn_pack_text(pack, write->value, write->kind == TB_DELETE ? 0 : write->bytes);
    }
    return cairn_pack_ok(pack) && pl_append(&r->order, pack->data, pack->bytes) &&
           pl_log(r, pack->data, pack->bytes, *number);
}

static bool write_now(tb_replica *r, const tb_request *request)
{
    tb_done done = {.number = r->order.last};
    tb_known known = request->client == 0
                         ? TB_UNKNOWN
                         : tb_clients_find(&r->order.clients, request->client, request->sequence, &done);
    bool fit = false;

    if (known == TB_KNOWN) {
        return wait_for(r, request->tag, done.number, done.status);
    }
    if (known == TB_TOO_OLD) {
        refuse(r, request->tag, CAIRN_E_STATE, TB_NOBODY, "its client has asked for 256 later writes already");
        return true;
    }
    fit = fits(r, request);
    done = (tb_done){.number = r->order.last, .status = fit ? CAIRN_OK : CAIRN_E_MISMATCH};
    if ((fit || request->client != 0) && !log_writes(r, request, fit, &done.number)) {
        return false;
    }
    return wait_for(r, request->tag, done.number, done.status);
}

static bool ask_write(tb_replica *r, const tb_request *request)
{
    const char *why = cannot_write(request);
    uint32_t primary = r->view.epoch == 0 ? TB_NOBODY : r->view.primary;
    tb_seen has = look_up(r, request->token);

    if (why != NULL) {
        refuse(r, request->tag, CAIRN_E_STATE, TB_NOBODY, why);
    } else if (!r->leading) {
        refuse(r, request->tag, CAIRN_E_AGAIN, primary == r->options.self ? TB_NOBODY : primary,
               primary == TB_NOBODY ? "the table has no primary now" : "only the primary takes writes");
    } else if (r->now >= r->lease) {
        refuse(r, request->tag, CAIRN_E_AGAIN, TB_NOBODY, "the primary is cut off: it has no lease");
    } else if (has == TB_SEEN_LOST) {
        refuse_lost(r, request->tag);
    } else {
        return write_now(r, request);
    }
    pl_answer_writes(r);
    return true;
}

/* Of the values that this record made; number 0: it is not kept any more. */
static tb_version version_by(const tb_replica *r, uint64_t number)
{
    return number < r->order.first ? (tb_version){0} : (tb_version){number, pl_record_at(&r->order, number)->replica};
}

void pl_answer_writes(tb_replica *r)
{
    while (r->waiting.writers.count > 0 && r->now < r->lease) {
        tb_writer writer = *(tb_writer *)tb_queue_at(&r->waiting.writers, 0, sizeof(tb_writer));

        if (writer.number > r->durable) {
            break;
        }
        tb_queue_drop(&r->waiting.writers);
        if (!writer.forgotten) {
            const tb_value made = {.key = "", .value = "", .version = version_by(r, writer.number)};
            tb_answer done;

            tb_answer_begin(&done);
            done.status = (cairn_status)writer.status;
            done.values = &made;
            done.value_count = writer.status == CAIRN_OK && made.version.number > 0;
            see(&done.token, r, writer.number);
            r->stats.writes++;
            answer(r, writer.tag, &done);
        }
    }
}

void pl_end_writes(tb_replica *r)
{
    for (; r->waiting.writers.count > 0; tb_queue_drop(&r->waiting.writers)) {
        const tb_writer *writer = tb_queue_at(&r->waiting.writers, 0, sizeof(tb_writer));

        if (!writer->forgotten) {
            refuse(r, writer->tag, CAIRN_E_PEER, r->view.primary, "the primary changed while the write was under way");
        }
    }
}

/* --- reads --- */

static tb_value value_of(const pl_entry *entry)
{
    return (tb_value){.key = entry->entry.key,
                      .key_bytes = entry->entry.key_bytes,
                      .value = entry->value.data,
                      .bytes = entry->value.bytes,
                      .version = entry->value.version};
}

static bool read_prefix(const tb_replica *r, const tb_request *request, tb_answer *with)
{
    size_t count = 0;
    tb_entry **found =
        tb_map_sorted(&r->order.map, request->key, request->key_bytes, request->after, request->after_bytes, &count);
    tb_value *values = calloc(count + 1, sizeof(tb_value));

    if (values == NULL || (found == NULL && count > 0)) {
        free(found);
        free(values);
        return false;
    }
    for (size_t i = 0; i < count && !with->more; i++) {
        const pl_entry *entry = (const pl_entry *)found[i];

        if (entry->value.version.number != 0) {
            with->more = request->limit != 0 && with->value_count == request->limit;
            values[with->value_count] = value_of(entry);
            with->value_count += !with->more;
        }
    }
    free(found);
    with->values = values;
    return true;
}

/* Before that moment nobody else has answered a write, and all of those before it are here. */
static uint64_t age(const tb_replica *r)
{
    uint64_t since = r->leading ? r->lease : r->fresh.since;

    if (since == 0) {
        return UINT64_MAX;
    }
    return r->now > since ? r->now - since : 0;
}

static bool read_now(tb_replica *r, const tb_request *request)
{
    tb_answer with;
    const pl_entry *entry = request->prefix ? NULL : pl_find(&r->order, request->key, request->key_bytes);
    tb_value one;

    tb_answer_begin(&with);
    with.age = age(r);
    if (look_up(r, request->token) == TB_SEEN_HERE) {
        see(&with.token, r, r->order.applied);
    } else {
        with.token = *request->token;
    }
    if (request->prefix && !read_prefix(r, request, &with)) {
        return false;
    }
    if (entry != NULL && entry->value.version.number != 0) {
        one = value_of(entry);
        with.values = &one;
        with.value_count = 1;
    }
    with.status = request->prefix || with.value_count > 0 ? CAIRN_OK : CAIRN_E_NOT_FOUND;
    r->stats.reads++;
    answer(r, request->tag, &with);
    if (request->prefix) {
        free((void *)with.values); // NOLINT(bugprone-casting-through-void): read_prefix made them
    }
    return true;
}

static const tb_session session = {look_up, read_now, refuse_lost};

static bool ask_read(tb_replica *r, const tb_request *request)
{
    if (request->level == TB_STRONG) {
        refuse(r, request->tag, CAIRN_E_STATE, TB_NOBODY,
               "a lazy table has no strong reads: a failover may take back what was read");
    } else if (r->order.last == 0 && !r->leading && !r->started) {
        refuse(r, request->tag, CAIRN_E_AGAIN, r->view.epoch == 0 ? TB_NOBODY : r->view.primary,
               "this replica has no copy of the table yet");
    } else if (request->level != TB_SESSION) {
        return read_now(r, request);
    } else {
        return tb_read_session(&r->waiting, &session, r, request);
    }
    return true;
}

bool pl_answer_reads(tb_replica *r)
{
    return tb_answer_readers(&r->waiting, &session, r);
}

/* --- both --- */

bool pl_ask(tb_replica *r, const tb_request *request, uint64_t now)
{
    r->now = now;
    return request->writes ? ask_write(r, request) : ask_read(r, request);
}

void pl_forget(tb_replica *r, uint64_t tag)
{
    tb_waiting_forget(&r->waiting, tag);
}
