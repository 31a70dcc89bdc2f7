/* What clients write to a table that any member writes to. */
#include "extras/tables/replication/any_lazy/parts.h"

#include "foundation/base/array.h"

enum { SIBLINGS_MOST = 32, MEMBERS_MOST = 1024, CONTEXT_MOST = 4096 };

static const char *cannot_write(const tb_replica *r, const tb_request *request)
{
    const tb_write *write = request->write;
    int64_t number = 0;
    bool adds = request->write_count == 1 && (write->kind == TB_ADD || write->kind == TB_REMOVE);

    if (request->write_count != 1) {
        return "a table that any member writes to takes one write at a time";
    }
    if (write->kind == TB_CAS || write->kind == TB_CHECK) {
        return "others may write at the same time: no member knows a key's only version";
    }
    if (write->key_bytes > TB_KEY_MAX || write->bytes > TB_VALUE_MAX) {
        return "a key has at most 1 KiB, a value at most 32 KiB";
    }
    switch (r->options.merge) {
    case TB_COUNTER:
        if (write->kind != TB_ADD) {
            return "a counter can only be added to";
        }
        return tb_number_read(write->value, write->bytes, &number) ? NULL : "no whole number below 2^56";
    case TB_SET:
        return adds || write->kind == TB_DELETE ? NULL : "members are added to a set and taken away";
    default:
        return adds ? "this table has values, not counters or sets" : NULL;
    }
}

/* The dots that a write replaces; TB_LAST: a vector of all that its replica has. */
typedef struct replaced {
    tb_vector dots;
    bool good; /* there is memory */
} replaced;

static void replace_one(replaced *x, tb_dot dot)
{
    if (!CAIRN_RESERVE(x->dots.dots, x->dots.room, x->dots.count + 1)) {
        x->good = false;
        return;
    }
    x->dots.dots[x->dots.count++] = dot;
}

static tb_dot own(const tb_replica *r, uint64_t number)
{
    return (tb_dot){r->options.self, r->options.generation, number};
}

static bool is_value(const tb_part *part, const tb_write *write)
{
    return part->bytes == write->bytes && memcmp(part->data, write->value, part->bytes) == 0;
}

/* All that its writer can have read here. */
static void replace_all(const tb_replica *r, const al_entry *entry, replaced *x)
{
    for (uint32_t i = 0; entry != NULL && i < entry->cell.count; i++) {
        if (entry->cell.parts[i].kind == TB_VALUE) {
            replace_one(x, entry->cell.parts[i].dot);
        }
    }
    for (uint32_t i = 0; entry != NULL && i < entry->ahead_count; i++) {
        replace_one(x, own(r, entry->ahead[i]));
    }
}

static bool read_context(const tb_write *write, replaced *x)
{
    cairn_unpack in = {.data = write->context, .bytes = write->context_bytes};
    uint32_t count = cairn_unpack_u32(&in);
    uint64_t sum = 0;

    if (in.bad || count > CONTEXT_MOST || cairn_unpack_left(&in) != count * sizeof(tb_dot) + sizeof sum) {
        return false;
    }
    memcpy(&sum, in.data + in.bytes - sizeof sum, sizeof sum);
    if (sum != tb_hash(write->context, write->context_bytes - sizeof sum)) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        tb_dot dot = {0};

        dot.id = cairn_unpack_u32(&in);
        dot.generation = cairn_unpack_u32(&in);
        dot.number = cairn_unpack_u64(&in);
        replace_one(x, dot);
    }
    return true;
}

/* NULL, or why not. */
static const char *find_replaced(const tb_replica *r, const al_entry *entry, const tb_write *write, replaced *x)
{
    uint32_t there = entry == NULL ? 0 : entry->cell.count + entry->ahead_count;

    if (r->options.merge == TB_LAST) {
        for (uint32_t i = 0; i < r->table.have.count; i++) {
            const tb_dot *dot = &r->table.have.dots[i];
            bool mine = dot->id == r->options.self && dot->generation == r->options.generation;

            replace_one(x, mine ? own(r, r->last) : *dot);
        }
        return NULL;
    }
    if (r->options.merge == TB_COUNTER) {
        for (uint32_t i = 0; entry != NULL && entry->ahead_count == 0 && i < entry->cell.count; i++) {
            const tb_dot *dot = &entry->cell.parts[i].dot;

            if (dot->id == r->options.self && dot->generation == r->options.generation) {
                replace_one(x, *dot);
            }
        }
        if (entry != NULL && entry->ahead_count > 0) {
            replace_one(x, own(r, entry->ahead[entry->ahead_count - 1]));
        }
        return NULL;
    }
    if (r->options.merge == TB_SET && write->kind != TB_DELETE) {
        for (uint32_t i = 0; entry != NULL && i < entry->cell.count; i++) {
            if (entry->cell.parts[i].kind == TB_VALUE && is_value(&entry->cell.parts[i], write)) {
                replace_one(x, entry->cell.parts[i].dot);
            }
        }
        return write->kind == TB_ADD && there - x->dots.count >= MEMBERS_MOST ? "a set has at most 1024 members" : NULL;
    }
    if (write->context == NULL) {
        replace_all(r, entry, x);
        return NULL;
    }
    if (!read_context(write, x)) {
        return "this is no context of a read";
    }
    return write->kind == TB_PUT && there >= SIBLINGS_MOST + x->dots.count
               ? "the key has 32 siblings: read it, and write with the context of that read"
               : NULL;
}

static bool note_ahead(const tb_replica *r, al_entry *entry, const replaced *x, uint64_t number)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < entry->ahead_count; i++) {
        bool goes = false;

        for (uint32_t j = 0; j < x->dots.count; j++) {
            tb_dot dot = own(r, entry->ahead[i]);

            goes = goes || tb_dot_order(&x->dots.dots[j], &dot) == 0;
        }
        if (!goes) {
            entry->ahead[kept++] = entry->ahead[i];
        }
    }
    entry->ahead_count = kept;
    if (!CAIRN_RESERVE(entry->ahead, entry->ahead_room, kept + 1)) {
        return false;
    }
    entry->ahead[entry->ahead_count++] = number;
    return true;
}

/* The own sum of a counter, with what is under way. */
static int64_t own_total(const tb_replica *r, const al_entry *entry)
{
    int64_t total = 0;

    if (entry->ahead_count > 0) {
        return entry->total;
    }
    for (uint32_t i = 0; i < entry->cell.count; i++) {
        const tb_part *part = &entry->cell.parts[i];

        if (part->dot.id == r->options.self && part->dot.generation == r->options.generation) {
            (void)tb_number_read(part->data, part->bytes, &total);
        }
    }
    return total;
}

static tb_part_kind kind_of(const tb_replica *r, const tb_write *write)
{
    if (write->kind == TB_DELETE || write->kind == TB_REMOVE) {
        return r->options.merge == TB_LAST ? TB_GONE : (tb_part_kind)0;
    }
    return TB_VALUE;
}

static bool log_write(tb_replica *r, const tb_request *request, const replaced *x, const void *value, size_t bytes)
{
    const tb_write *write = request->write;
    tb_part_kind kind = kind_of(r, write);
    tb_dot dot = own(r, al_next_number(r));
    cairn_pack *pack = &r->record;
    al_write made = {.dot = dot};

    pack->bytes = 0;
    cairn_pack_u8(pack, AL_WRITE);
    cairn_pack_u32(pack, dot.id);
    cairn_pack_u32(pack, dot.generation);
    cairn_pack_u64(pack, dot.number);
    cairn_pack_u64(pack, r->last);
    cairn_pack_u64(pack, request->client);
    cairn_pack_u64(pack, request->sequence);
    cairn_pack_text(pack, write->key, write->key_bytes);
    cairn_pack_u8(pack, (uint8_t)kind);
    cairn_pack_text(pack, value, kind == TB_VALUE ? bytes : 0);
    tb_vector_save(&x->dots, pack);
    r->last = dot.number;
    return cairn_pack_ok(pack) && al_keep(&r->table, &made, pack->data, pack->bytes) &&
           al_log(r, pack->data, pack->bytes, &dot) &&
           (request->client == 0 ||
            tb_clients_add(&r->table.clients, request->client, &(tb_done){request->sequence, dot.number, CAIRN_OK}));
}

static bool write_now(tb_replica *r, const tb_request *request)
{
    const tb_write *write = request->write;
    al_entry *entry = al_make(&r->table, write->key, write->key_bytes);
    replaced x = {.dots = {.dots = r->replaced.dots, .room = r->replaced.room}, .good = true};
    char text[TB_NUMBER_TEXT];
    const void *value = write->value;
    size_t bytes = write->bytes;
    int64_t total = 0;
    const char *why = entry == NULL ? NULL : find_replaced(r, entry, write, &x);
    bool good = entry != NULL && x.good;

    if (good && why == NULL && r->options.merge == TB_COUNTER) {
        (void)tb_number_read(write->value, write->bytes, &total);
        total += own_total(r, entry);
        bytes = tb_number_write(total, text);
        value = text;
        why =
            total > TB_NUMBER_MOST || total < -TB_NUMBER_MOST ? "the counter would leave what a number can hold" : NULL;
    }
    if (good && why != NULL) {
        al_settle(&r->table, entry);
        al_refuse(r, request->tag, CAIRN_E_STATE, why);
    } else if (good) {
        good = log_write(r, request, &x, value, bytes) && note_ahead(r, entry, &x, r->last);
        entry->total = total;
    }
    r->replaced = x.dots;
    return good;
}

/* It was asked for before, here or at another replica that has told of it. Then it waits for what is
 * not durable yet, or for nothing. */
static tb_known look_for_repeat(const tb_replica *r, const tb_request *request, uint64_t *number)
{
    tb_done done = {0};
    tb_known known = request->client == 0
                         ? TB_UNKNOWN
                         : tb_clients_find(&r->table.clients, request->client, request->sequence, &done);
    const al_pending *pending = NULL;

    *number = 0;
    for (size_t i = 0; known == TB_KNOWN && i < r->pending.count; i++) {
        pending = tb_queue_at(&r->pending, i, sizeof(al_pending));
        if (pending->dot.number == done.number && pending->dot.id == r->options.self) {
            *number = done.number;
        }
    }
    return known;
}

static void see(tb_replica *r, const tb_token *token)
{
    for (uint32_t i = 0; i < al_seen_count(token); i += 2) {
        uint64_t number = al_seen_of(token, i).number;

        if (number > r->table.clock && number >> (AL_NUMBER_BITS - 1) == 0) {
            r->table.clock = number;
        }
    }
}

/* An answer tells all that is here. A client may have seen more. */
static bool keep_token(const tb_replica *r, const tb_token *token, tb_writer *writer)
{
    bool more = false;

    if (token == NULL) {
        return true;
    }
    more = token->epoch == TB_TOKEN_FULL;
    for (uint32_t i = 0; i < al_seen_count(token) && !more; i += 2) {
        tb_dot dot = al_seen_of(token, i);

        more = !tb_vector_has(&r->table.have, &dot);
    }
    writer->token = more ? malloc(sizeof *token) : NULL;
    if (writer->token != NULL) {
        *writer->token = *token;
    }
    return !more || writer->token != NULL;
}

bool al_ask_write(tb_replica *r, const tb_request *request)
{
    const char *why = cannot_write(r, request);
    tb_writer writer = {.tag = request->tag};
    tb_known known = look_for_repeat(r, request, &writer.number);
    bool good = true;

    if (why != NULL) {
        al_refuse(r, request->tag, CAIRN_E_STATE, why);
        return true;
    }
    if (!r->member || r->joining) {
        al_refuse(r, request->tag, CAIRN_E_AGAIN, "this replica has no copy of the table yet");
        return true;
    }
    if (known == TB_TOO_OLD) {
        al_refuse(r, request->tag, CAIRN_E_STATE, "its client has asked for 256 later writes already");
        return true;
    }
    see(r, request->token);
    if (known == TB_UNKNOWN) {
        uint64_t before = r->last;

        good = write_now(r, request);
        if (!good || r->last == before) {
            return good;
        }
        writer.number = r->last;
    }
    good = keep_token(r, request->token, &writer) && tb_queue_add(&r->waiting.writers, &writer, sizeof writer);
    if (!good) {
        free(writer.token);
        return false;
    }
    al_answer_writes(r);
    return true;
}

/* Of many writers all that sent no more than is here get the same token. */
void al_answer_writes(tb_replica *r)
{
    uint64_t durable = tb_vector_of(&r->table.have, r->options.self, r->options.generation);
    tb_value made = {.key = "", .value = "", .version = {.replica = r->options.self}};
    tb_answer with;
    bool seen = false;

    tb_answer_begin(&with);
    with.values = &made;
    while (r->waiting.writers.count > 0) {
        tb_writer writer = *(tb_writer *)tb_queue_at(&r->waiting.writers, 0, sizeof(tb_writer));

        if (writer.number > durable) {
            break;
        }
        tb_queue_drop(&r->waiting.writers);
        if (!writer.forgotten) {
            if (!seen || writer.token != NULL) {
                al_see(&with.token, r, writer.token);
            }
            seen = writer.token == NULL;
            made.version.number = writer.number;
            with.value_count = writer.number > 0;
            r->stats.writes++;
            al_answer(r, writer.tag, &with);
        }
        free(writer.token);
    }
}
