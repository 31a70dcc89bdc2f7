/* What clients ask of a table that any member writes to: what they have seen, and what they read. */
#include "extras/tables/replication/any_lazy/parts.h"

void al_answer(tb_replica *r, uint64_t tag, tb_answer *with)
{
    with->text = with->text == NULL ? "" : with->text;
    with->elsewhere = TB_NOBODY;
    r->host.answer(r->host.context, tag, with);
}

void al_refuse(tb_replica *r, uint64_t tag, cairn_status status, const char *text)
{
    al_answer(r, tag, &(tb_answer){.status = status, .text = text});
}

/* --- what a client has seen --- */

tb_dot al_seen_of(const tb_token *token, uint32_t at)
{
    return (tb_dot){(uint32_t)token->seen[at], (uint32_t)(token->seen[at] >> 32), token->seen[at + 1]};
}

uint32_t al_seen_count(const tb_token *token)
{
    return token == NULL || token->epoch == 0 || token->count > TB_REPLICAS_MAX ? 0 : token->count / 2 * 2;
}

/* Session reads elsewhere have to wait for these: somebody lacks them. */
static void see_all(tb_replica *r)
{
    r->lacked.epoch = r->view.epoch;
    r->lacked.count = 0;
    for (uint32_t i = 0; i < r->table.have.count; i++) {
        const tb_dot *dot = &r->table.have.dots[i];

        if (dot->number > 0 && !al_has_all(r, dot)) {
            tb_token_see(&r->lacked, dot->id, dot->generation, dot->number);
        }
    }
    r->lacked_known = true;
}

void al_see(tb_token *token, tb_replica *r, const tb_token *before)
{
    if (!r->lacked_known) {
        see_all(r);
    }
    token->epoch = before != NULL && before->epoch == TB_TOKEN_FULL ? TB_TOKEN_FULL : r->lacked.epoch;
    token->count = r->lacked.count;
    memcpy(token->seen, r->lacked.seen, r->lacked.count * sizeof token->seen[0]);
    for (uint32_t i = 0; before != NULL && i < al_seen_count(before); i += 2) {
        tb_dot dot = al_seen_of(before, i);

        if (!tb_vector_has(&r->table.have, &dot)) { /* else all have it, or `lacked` covers it */
            tb_token_see(token, dot.id, dot.generation, dot.number);
        }
    }
}

static tb_seen look_up(const tb_replica *r, const tb_token *token)
{
    tb_seen has = TB_SEEN_HERE;

    for (uint32_t i = 0; i < al_seen_count(token); i += 2) {
        tb_dot dot = al_seen_of(token, i);

        if (!tb_vector_has(&r->table.have, &dot)) {
            if (al_is_lost(r, &dot)) {
                return TB_SEEN_LOST;
            }
            has = TB_SEEN_LATER;
        }
    }
    return has;
}

/* --- reads --- */

/* All values of an entry, and for a counter its text. */
static uint32_t add_values(const tb_replica *r, const al_entry *entry, tb_value *values, char *text)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < entry->cell.count && (r->options.merge != TB_COUNTER || count == 0); i++) {
        const tb_part *part = &entry->cell.parts[i];

        if (tb_cell_shows(&entry->cell, i)) {
            values[count++] = (tb_value){.key = entry->entry.key,
                                         .key_bytes = entry->entry.key_bytes,
                                         .value = part->data,
                                         .bytes = part->bytes,
                                         .version = {part->dot.number, part->dot.id}};
        }
    }
    if (r->options.merge == TB_COUNTER && count > 0) {
        values[0].value = text;
        values[0].bytes = tb_number_write(tb_cell_sum(&entry->cell), text);
    }
    return count;
}

/* limit counts keys. */
static bool collect(const tb_replica *r, tb_entry *const *entries, size_t count, uint32_t limit, tb_answer *with)
{
    size_t room = 1;
    uint32_t keys = 0;
    tb_value *values = NULL;
    char(*texts)[TB_NUMBER_TEXT] = malloc((count + 1) * TB_NUMBER_TEXT);

    for (size_t i = 0; i < count; i++) {
        room += ((const al_entry *)entries[i])->cell.count;
    }
    values = texts == NULL ? NULL : malloc(room * sizeof(tb_value));
    if (values == NULL) {
        free(texts);
        return false;
    }
    for (size_t i = 0; i < count && !with->more; i++) {
        const al_entry *entry = (const al_entry *)entries[i];

        if (al_exists(&r->table, entry)) {
            with->more = limit != 0 && keys == limit;
            with->value_count += with->more ? 0 : add_values(r, entry, values + with->value_count, texts[i]);
            keys++;
        }
    }
    with->values = values;
    with->text = (const char *)texts; /* until it is answered */
    return true;
}

static uint64_t age(const tb_replica *r)
{
    uint64_t oldest = r->now;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].fresh.since == 0) {
            return UINT64_MAX;
        }
        oldest = r->peers[i].fresh.since < oldest ? r->peers[i].fresh.since : oldest;
    }
    return r->now - oldest;
}

/* The dots of all values of the key: a write with them replaces exactly these. */
static void put_context(cairn_pack *pack, al_entry *entry)
{
    uint32_t count = 0;

    pack->bytes = 0;
    for (uint32_t i = 0; entry != NULL && i < entry->cell.count; i++) {
        count += entry->cell.parts[i].kind == TB_VALUE;
    }
    cairn_pack_u32(pack, count);
    for (uint32_t i = 0; entry != NULL && i < entry->cell.count; i++) {
        const tb_part *part = &entry->cell.parts[i];

        if (part->kind == TB_VALUE) {
            cairn_pack_u64(pack, (uint64_t)part->dot.generation << 32 | part->dot.id);
            cairn_pack_u64(pack, part->dot.number);
        }
    }
    if (!cairn_pack_ok(pack)) {
        return;
    }
    if (entry != NULL && entry->context_sum == 0) {
        entry->context_sum = tb_hash(pack->data, pack->bytes);
    }
    cairn_pack_u64(pack, entry != NULL ? entry->context_sum : tb_hash(pack->data, pack->bytes));
}

/* A key with one value, which most have: nothing needs memory but what a reader of siblings gets. */
static bool read_one(tb_replica *r, const tb_request *request, al_entry *entry)
{
    const tb_part *part = entry->cell.parts;
    tb_value value = {.key = entry->entry.key,
                      .key_bytes = entry->entry.key_bytes,
                      .value = part->data,
                      .bytes = part->bytes,
                      .version = {part->dot.number, part->dot.id}};
    char text[TB_NUMBER_TEXT];
    tb_answer with;

    __builtin_prefetch(part->data); /* it arrives while the rest of the answer is made */
    tb_answer_begin(&with);
    with.age = age(r);
    al_see(&with.token, r, request->token);
    with.value_count = r->options.merge == TB_COUNTER ? add_values(r, entry, &value, text) : 1;
    with.values = &value;
    if (r->options.merge == TB_SIBLINGS) {
        put_context(&r->context, entry);
        with.context = r->context.data;
        with.context_bytes = r->context.bytes;
    }
    r->stats.reads++;
    al_answer(r, request->tag, &with);
    return cairn_pack_ok(&r->context);
}

static bool read_many(tb_replica *r, const tb_request *request, al_entry *entry)
{
    tb_entry *one = entry == NULL ? NULL : &entry->entry;
    size_t count = entry != NULL;
    tb_answer with = {0};
    tb_entry **found;
    void *texts;

    with.age = age(r);
    al_see(&with.token, r, request->token);
    found = !request->prefix ? NULL
                             : tb_map_sorted(&r->table.map, request->key, request->key_bytes, request->after,
                                             request->after_bytes, &count);
    if ((request->prefix && found == NULL && count > 0) ||
        !collect(r, request->prefix ? found : &one, count, request->limit, &with)) {
        free(found);
        return false;
    }
    texts = (void *)with.text;
    with.text = "";
    if (!request->prefix && r->options.merge == TB_SIBLINGS) {
        put_context(&r->context, entry);
        with.context = r->context.data;
        with.context_bytes = r->context.bytes;
    }
    with.status = request->prefix || with.value_count > 0 ? CAIRN_OK : CAIRN_E_NOT_FOUND;
    r->stats.reads++;
    al_answer(r, request->tag, &with);
    free(found);
    free(texts);
    free((void *)with.values);
    return cairn_pack_ok(&r->context);
}

static bool read_now(tb_replica *r, const tb_request *request)
{
    al_entry *entry = request->prefix ? NULL : al_find(&r->table, request->key, request->key_bytes);

    return entry != NULL && entry->cell.count == 1 && entry->cell.parts[0].kind == TB_VALUE
               ? read_one(r, request, entry)
               : read_many(r, request, entry);
}

static void refuse_lost(tb_replica *r, uint64_t tag)
{
    tb_answer lost = {.status = CAIRN_E_ROLLBACK, .text = "what this client has seen was lost with a replica's disk"};

    al_see(&lost.token, r, NULL);
    al_answer(r, tag, &lost);
}

static const tb_session session = {look_up, read_now, refuse_lost};

static bool ask_read(tb_replica *r, const tb_request *request)
{
    if (request->level == TB_STRONG) {
        al_refuse(r, request->tag, CAIRN_E_STATE,
                  "a lazy table has no strong reads: others may have written, and not told it yet");
    } else if (!r->member || r->joining) {
        al_refuse(r, request->tag, CAIRN_E_AGAIN, "this replica has no copy of the table yet");
    } else if (request->level != TB_SESSION) {
        return read_now(r, request);
    } else if (request->token != NULL && request->token->epoch == TB_TOKEN_FULL) {
        al_refuse(r, request->tag, CAIRN_E_STATE, "more than 32 replicas were behind: no token can hold what was seen");
    } else {
        return tb_read_session(&r->waiting, &session, r, request);
    }
    return true;
}

bool al_answer_reads(tb_replica *r)
{
    return tb_answer_readers(&r->waiting, &session, r);
}

/* --- both --- */

bool al_ask(tb_replica *r, const tb_request *request, uint64_t now)
{
    r->now = now;
    return request->writes ? al_ask_write(r, request) : ask_read(r, request);
}

void al_forget(tb_replica *r, uint64_t tag)
{
    tb_waiting_forget(&r->waiting, tag);
}
