/* The order of all changes of a table with a lazy primary copy, and the table that comes of it.
 *
 * A record is appended, then applied. The newest ones are kept with the values that they replaced:
 * a replica whose tail is lost takes it back, from its last record on. */
#include "extras/tables/replication/common/limits.h"
#include "extras/tables/replication/primary_lazy/parts.h"

enum { RECORDS_FIRST = 64, FETCH_AHEAD = 8 };

/* --- values --- */

static pl_bytes *make_bytes(const void *data, size_t bytes)
{
    pl_bytes *made = malloc(sizeof(pl_bytes) + bytes);

    if (made != NULL) {
        made->uses = 1;
        memcpy(made->data, data, bytes);
    }
    return made;
}

static void end_bytes(pl_bytes *of)
{
    if (of != NULL && --of->uses == 0) {
        free(of);
    }
}

bool pl_value_make(pl_value *value, const void *data, size_t bytes)
{
    value->of = make_bytes(data, bytes);
    if (value->of != NULL) {
        value->data = value->of->data;
        value->bytes = bytes;
    }
    return value->of != NULL;
}

void pl_value_end(const pl_value *value)
{
    end_bytes(value->of);
}

/* The value of a record with one change is in the record. Of several, one value could hold them all. */
static bool take_value(const pl_record *record, const pl_change *change, pl_value *value)
{
    if (record->count > 1) {
        return pl_value_make(value, change->value, change->bytes);
    }
    record->of->uses++;
    value->of = record->of;
    value->data = change->value;
    value->bytes = change->bytes;
    return true;
}

/* --- records that are kept --- */

pl_value *pl_old(pl_record *record, uint32_t change)
{
    return change == 0 ? &record->old : &record->more[change - 1];
}

const pl_record *pl_record_at(const pl_order *o, uint64_t number)
{
    return &o->records[number & (o->room - 1)];
}

static pl_record *record_at(pl_order *o, uint64_t number)
{
    return &o->records[number & (o->room - 1)];
}

static bool widen(pl_order *o)
{
    size_t room = o->room == 0 ? RECORDS_FIRST : o->room * 2;
    pl_record *records = NULL;

    if (o->last + 1 - o->first < o->room) {
        return true;
    }
    records = calloc(room, sizeof(pl_record));
    if (records == NULL) {
        return false;
    }
    for (uint64_t i = o->first; i <= o->last; i++) {
        records[i & (room - 1)] = *pl_record_at(o, i);
    }
    free(o->records);
    o->records = records;
    o->room = room;
    return true;
}

static void free_record(pl_order *o, pl_record *record)
{
    for (uint32_t i = 0; record->applied && i < record->count; i++) {
        pl_value_end(pl_old(record, i));
    }
    free(record->more);
    end_bytes(record->of);
    o->held -= record->held;
    *record = (pl_record){0};
}

void pl_trim(pl_order *o)
{
    while (o->first <= o->applied && (o->held > TB_MOST_BYTES || (o->held > TB_KEEP_BYTES && o->first <= o->safe))) {
        const pl_record *later = pl_record_at(o, o->first + FETCH_AHEAD);

        __builtin_prefetch(later->of, 1); /* these are old, and in no cache. NULL does no harm */
        __builtin_prefetch(later->old.of, 1);
        free_record(o, record_at(o, o->first));
        o->first++;
    }
}

/* --- the table --- */

/* A sum over all keys and values, so their order does not matter. */
uint64_t pl_digest(const pl_order *o)
{
    uint64_t sum = 0;

    for (tb_entry *at = tb_map_next(&o->map, NULL); at != NULL; at = tb_map_next(&o->map, at)) {
        const pl_value *value = &((const pl_entry *)at)->value;

        if (value->version.number != 0) {
            uint64_t both[2] = {at->hash, tb_hash_value(value->data, value->bytes)};

            sum += tb_hash(both, sizeof both);
        }
    }
    return sum;
}

/* The old one is the caller's. An entry without a value goes, unless a record that is not applied has one. */
static void set_value(pl_order *o, pl_entry *entry, const pl_value *value)
{
    o->keys -= entry->value.version.number != 0;
    entry->value = *value;
    o->keys += entry->value.version.number != 0;
    if (entry->value.version.number == 0 && entry->logged == 0) {
        tb_map_remove(&o->map, &entry->entry);
    }
}

static pl_entry *entry_of(pl_order *o, const pl_change *change)
{
    return (pl_entry *)tb_map_make(&o->map, change->key, change->key_bytes, sizeof(pl_entry));
}

const pl_entry *pl_find(const pl_order *o, const char *key, size_t key_bytes)
{
    return (const pl_entry *)tb_map_find(&o->map, key, key_bytes);
}

bool pl_set(pl_order *o, const char *key, size_t key_bytes, const pl_value *value)
{
    pl_entry *entry = entry_of(o, &(pl_change){.key = key, .key_bytes = key_bytes});

    if (entry != NULL) {
        set_value(o, entry, value);
    }
    return entry != NULL;
}

/* The head is read from `data`: the copy is in memory that the processor has yet to fetch. */
static pl_record *keep(pl_order *o, const pl_head *head, const void *data, size_t bytes)
{
    pl_record record = {.bytes = bytes, .held = bytes + sizeof(pl_record), .of = make_bytes(data, bytes)};

    if (record.of == NULL || !widen(o)) {
        free(record.of);
        return NULL;
    }
    record.epoch = head->epoch;
    record.replica = head->replica;
    record.count = head->count;
    if (head->count > 1 && (record.more = calloc(head->count - 1, sizeof(pl_value))) == NULL) {
        free(record.of);
        return NULL;
    }
    o->last = head->number;
    *record_at(o, o->last) = record;
    o->held += record.held;
    return record_at(o, o->last);
}

pl_record *pl_keep(pl_order *o, const void *data, size_t bytes)
{
    pl_head head = pl_head_at(data, bytes);

    return keep(o, &head, data, bytes);
}

bool pl_append(pl_order *o, const void *data, size_t bytes)
{
    pl_head head = pl_head_at(data, bytes);
    pl_record *record = keep(o, &head, data, bytes);
    pl_change change;

    if (record == NULL) {
        return false;
    }
    if (head.kind == PL_BEGIN && !pl_begin_epoch(o, head.epoch, head.number)) {
        return false;
    }
    if (head.client != 0 &&
        !tb_clients_add(&o->clients, head.client, &(tb_done){head.sequence, head.number, head.status})) {
        return false;
    }
    for (uint32_t i = 0; i < head.count && pl_change_read(&head, &change); i++) {
        pl_entry *entry = entry_of(o, &change);

        if (entry == NULL) {
            return false;
        }
        record->entry = i == 0 ? entry : record->entry;
        entry->logged = head.number;
        entry->logged_gone = change.gone;
    }
    return true;
}

static bool apply_one(pl_order *o, pl_record *record)
{
    pl_head head = pl_head_of(record);
    pl_change change;

    for (uint32_t i = 0; i < head.count && pl_change_read(&head, &change); i++) {
        pl_entry *entry = i == 0 ? record->entry : entry_of(o, &change);
        pl_value value = {0};

        if (entry == NULL || (!change.gone && !take_value(record, &change, &value))) {
            return false;
        }
        if (!change.gone) {
            value.version = (tb_version){head.number, head.replica};
        }
        *pl_old(record, i) = entry->value;
        if (entry->value.version.number < o->first) { /* else it is in a record that is kept */
            record->held += entry->value.bytes;
            o->held += entry->value.bytes;
        }
        if (entry->logged == head.number) {
            entry->logged = 0;
        }
        set_value(o, entry, &value);
    }
    record->applied = true;
    return true;
}

bool pl_apply(pl_order *o, uint64_t upto)
{
    while (o->applied < upto) {
        if (!apply_one(o, record_at(o, o->applied + 1))) {
            return false;
        }
        o->applied++;
    }
    return true;
}

/* --- taking back --- */

/* Its changes in order; a record has few. */
static bool change_at(const pl_record *record, uint32_t which, pl_head *head, pl_change *change)
{
    bool good = true;

    *head = pl_head_of(record);
    for (uint32_t i = 0; good && i <= which; i++) {
        good = pl_change_read(head, change);
    }
    return good;
}

static bool take_back_one(pl_order *o, pl_record *record, pl_taken *taken, void *context)
{
    pl_head head;
    pl_change change;

    for (uint32_t i = record->count; i > 0 && change_at(record, i - 1, &head, &change); i--) {
        pl_entry *entry = entry_of(o, &change);
        pl_value value;

        if (entry == NULL) {
            return false;
        }
        value = entry->value;
        taken(context, &head, &change);
        set_value(o, entry, pl_old(record, i - 1));
        pl_value_end(&value);
        *pl_old(record, i - 1) = (pl_value){0};
    }
    return true;
}

bool pl_take_back(pl_order *o, uint64_t to, pl_taken *taken, void *context)
{
    if (!pl_apply(o, o->last)) {
        return false;
    }
    while (o->last > to) {
        pl_record *record = record_at(o, o->last);
        pl_head head = pl_head_of(record);

        if (!take_back_one(o, record, taken, context)) {
            return false;
        }
        if (head.client != 0) {
            tb_clients_undo(&o->clients, head.client, head.sequence, head.number);
        }
        free_record(o, record);
        o->last--;
    }
    o->applied = o->last;
    while (o->epoch_count > 0 && o->epochs[o->epoch_count - 1].number > to) {
        o->epoch_count--;
    }
    return true;
}

/* --- invariants --- */

bool pl_order_check(const pl_order *o, const char **broken)
{
    uint64_t keys = 0;

    *broken = o->applied > o->last || o->safe > o->last ? "a record is applied, or everywhere, that is not here" : NULL;
    for (uint32_t i = 1; i < o->epoch_count; i++) {
        if (o->epochs[i].epoch <= o->epochs[i - 1].epoch || o->epochs[i].number <= o->epochs[i - 1].number) {
            *broken = "epochs do not rise with the records";
        }
    }
    for (uint64_t i = o->first; i <= o->last; i++) {
        if (pl_record_at(o, i)->epoch != pl_epoch_of(o, i)) {
            *broken = "a record is of another epoch than its place";
        }
        if (pl_record_at(o, i)->applied != (i <= o->applied)) {
            *broken = "a record that is applied cannot be taken back, or one is taken back that is not applied";
        }
    }
    for (tb_entry *at = tb_map_next(&o->map, NULL); at != NULL; at = tb_map_next(&o->map, at)) {
        const pl_entry *entry = (const pl_entry *)at;

        keys += entry->value.version.number != 0;
        if (entry->value.version.number > o->applied) {
            *broken = "a value is of a record that is not applied";
        }
        if (entry->logged != 0 && (entry->logged <= o->applied || entry->logged > o->last)) {
            *broken = "a key waits for a record that is applied, or is not there";
        }
    }
    if (keys != o->keys) {
        *broken = "the number of keys is not that of the table";
    }
    return *broken == NULL;
}

void pl_free(pl_order *o)
{
    for (uint64_t i = o->first; o->room > 0 && i <= o->last; i++) {
        free_record(o, record_at(o, i));
    }
    for (tb_entry *at = tb_map_next(&o->map, NULL); at != NULL; at = tb_map_next(&o->map, at)) {
        pl_value_end(&((pl_entry *)at)->value);
    }
    tb_map_free(&o->map);
    tb_clients_free(&o->clients);
    free(o->records);
    free(o->epochs);
    *o = (pl_order){.first = 1};
}
