/* The table that any member writes to, and the writes that are kept for members that lack them. */
#include "extras/tables/replication/any_lazy/parts.h"
#include "extras/tables/replication/common/limits.h"
#include "foundation/base/array.h"

/* --- records --- */

bool al_write_read(const void *data, size_t bytes, al_write *write)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    bool good = cairn_unpack_u8(&in) == AL_WRITE;
    tb_change *change = &write->change;
    tb_dot *seen = NULL;

    write->dot.id = cairn_unpack_u32(&in);
    write->dot.generation = cairn_unpack_u32(&in);
    write->dot.number = cairn_unpack_u64(&in);
    write->before = cairn_unpack_u64(&in);
    write->client = cairn_unpack_u64(&in);
    write->sequence = cairn_unpack_u64(&in);
    write->key = (const char *)cairn_unpack_text(&in, &write->key_bytes);
    change->part = (tb_part){.dot = write->dot, .kind = (tb_part_kind)cairn_unpack_u8(&in)};
    change->part.data = (uint8_t *)cairn_unpack_text(&in, &change->part.bytes);
    change->seen_count = cairn_unpack_u32(&in);
    good = good && !in.bad && write->dot.number > write->before && write->dot.number >> AL_NUMBER_BITS == 0 &&
           write->key_bytes <= TB_KEY_MAX && change->part.bytes <= TB_VALUE_MAX && change->part.kind <= TB_GONE &&
           cairn_unpack_left(&in) == change->seen_count * sizeof(tb_dot);
    if (good) {
        size_t room = change->seen_count * sizeof(tb_dot);

        seen = room <= sizeof write->few ? write->few : malloc(room);
    }
    for (uint32_t i = 0; seen != NULL && i < change->seen_count; i++) {
        seen[i].id = cairn_unpack_u32(&in);
        seen[i].generation = cairn_unpack_u32(&in);
        seen[i].number = cairn_unpack_u64(&in);
    }
    change->seen = seen;
    return seen != NULL;
}

void al_write_end(al_write *write)
{
    if (write->change.seen != write->few) {
        free((void *)write->change.seen);
    }
}

al_kept *al_kept_of(al_table *t, const tb_dot *dot)
{
    uint32_t i = 0;

    while (i < t->have.count && (t->have.dots[i].id != dot->id || t->have.dots[i].generation != dot->generation)) {
        i++;
    }
    if (i == t->have.count && !tb_vector_raise(&t->have, &(tb_dot){dot->id, dot->generation, 0})) {
        return NULL;
    }
    if (!CAIRN_RESERVE_ZEROED(t->kept, t->kept_room, t->have.count)) {
        return NULL;
    }
    return &t->kept[i];
}

size_t al_after(const al_kept *kept, uint64_t number)
{
    size_t low = 0;
    size_t high = kept->records.count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        const al_record *record = tb_queue_at(&kept->records, middle, sizeof(al_record));

        if (record->number > number) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

bool al_keep(al_table *t, const al_write *write, const void *data, size_t bytes)
{
    al_kept *kept = al_kept_of(t, &write->dot);
    al_record *record = NULL;

    if (kept == NULL || !tb_queue_add(&kept->records, &(al_record){write->dot.number, NULL, bytes}, sizeof *record)) {
        return false;
    }
    record = tb_queue_at(&kept->records, kept->records.count - 1, sizeof *record);
    record->data = tb_fifo_take(&kept->memory, bytes);
    if (record->data == NULL) {
        kept->records.count--;
        return false;
    }
    memcpy(record->data, data, bytes);
    t->held += bytes;
    return true;
}

static void drop_first(al_table *t, al_kept *kept)
{
    al_record *record = tb_queue_at(&kept->records, 0, sizeof(al_record));

    kept->floor = record->number;
    t->held -= record->bytes;
    tb_fifo_free_oldest(&kept->memory);
    tb_queue_drop(&kept->records);
}

void al_trim(al_table *t, const tb_vector *const *all, uint32_t count)
{
    for (uint32_t i = 0; i < t->have.count && i < t->kept_room; i++) {
        const tb_dot *origin = &t->have.dots[i];
        uint64_t everywhere = origin->number;

        for (uint32_t j = 0; j < count; j++) {
            uint64_t there = tb_vector_of(all[j], origin->id, origin->generation);

            everywhere = there < everywhere ? there : everywhere;
        }
        while (t->kept[i].records.count > 0) {
            uint64_t number = ((al_record *)tb_queue_at(&t->kept[i].records, 0, sizeof(al_record)))->number;

            if (number > origin->number || (number > everywhere && t->held <= TB_MOST_BYTES)) {
                break;
            }
            drop_first(t, &t->kept[i]);
        }
    }
}

/* --- entries --- */

uint64_t al_digest(const al_table *t)
{
    uint64_t sum = 0;

    for (tb_entry *at = tb_map_next(&t->map, NULL); at != NULL; at = tb_map_next(&t->map, at)) {
        uint64_t both[2] = {at->hash, tb_cell_digest(t->rule, &((const al_entry *)at)->cell)};

        sum += both[1] == 0 ? 0 : tb_hash(both, sizeof both);
    }
    return sum;
}

bool al_exists(const al_table *t, const al_entry *entry)
{
    for (uint32_t i = 0; i < entry->cell.count; i++) {
        if (entry->cell.parts[i].kind == TB_VALUE || t->rule == TB_COUNTER) {
            return true;
        }
    }
    return false;
}

static uint64_t tombstones_of(const al_entry *entry)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < entry->cell.count; i++) {
        count += entry->cell.parts[i].kind != TB_VALUE;
    }
    return count;
}

/* Before and after a change of the cell. */
static void uncount(al_table *t, const al_entry *entry)
{
    t->keys -= al_exists(t, entry);
    t->tombstones -= tombstones_of(entry);
}

static bool is_split(const al_table *t, const al_entry *entry)
{
    uint32_t shown = 0;

    for (uint32_t i = 0; t->rule == TB_SIBLINGS && i < entry->cell.count && shown < 2; i++) {
        shown += tb_cell_shows(&entry->cell, i);
    }
    return shown > 1;
}

static void count(al_table *t, al_entry *entry)
{
    entry->context_sum = 0;
    t->keys += al_exists(t, entry);
    t->tombstones += tombstones_of(entry);
    if (t->split != NULL && entry->cell.count > 1 && is_split(t, entry)) {
        t->split(t->context, entry);
    }
}

al_entry *al_find(const al_table *t, const char *key, size_t key_bytes)
{
    return (al_entry *)tb_map_find(&t->map, key, key_bytes);
}

al_entry *al_make(al_table *t, const char *key, size_t key_bytes)
{
    return (al_entry *)tb_map_make(&t->map, key, key_bytes, sizeof(al_entry));
}

void al_settle(al_table *t, al_entry *entry)
{
    if (entry->cell.count == 0 && entry->ahead_count == 0) {
        free(entry->cell.parts);
        free(entry->ahead);
        tb_map_remove(&t->map, &entry->entry);
    }
}

/* --- deletes of TB_LAST --- */

/* Its delete can be forgotten when nobody can have an older write. */
static bool remember_gone(al_table *t, const al_entry *entry)
{
    const tb_part *part = entry->cell.count == 0 ? NULL : &entry->cell.parts[0];
    al_gone gone = {0};

    if (t->rule != TB_LAST || part == NULL || part->kind != TB_GONE) {
        return true;
    }
    gone = (al_gone){part->dot, entry->entry.hash, malloc(entry->entry.key_bytes + 1), entry->entry.key_bytes};
    if (gone.key == NULL || !tb_queue_add(&t->gone, &gone, sizeof gone)) {
        free(gone.key);
        return false;
    }
    memcpy(gone.key, entry->entry.key, gone.key_bytes);
    return true;
}

void al_forget_gone(al_table *t)
{
    al_gone *gone = tb_queue_at(&t->gone, 0, sizeof(al_gone));
    al_entry *entry = al_find(t, gone->key, gone->key_bytes);

    if (entry != NULL && entry->cell.count > 0 && entry->cell.parts[0].kind == TB_GONE &&
        tb_dot_order(&entry->cell.parts[0].dot, &gone->dot) == 0) {
        uncount(t, entry);
        tb_cell_free(&entry->cell);
        count(t, entry);
        al_settle(t, entry);
    }
    free(gone->key);
    tb_queue_drop(&t->gone);
}

/* --- changes --- */

static void drop_part(void *context, const tb_part *part)
{
    const al_table *t = context;

    if (t->drop != NULL) {
        t->drop(t->context, t->changing, part);
    }
}

static void pass_ahead(al_entry *entry, uint64_t number)
{
    uint32_t i = 0;

    while (i < entry->ahead_count && entry->ahead[i] != number) {
        i++;
    }
    if (i < entry->ahead_count) {
        memmove(entry->ahead + i, entry->ahead + i + 1, (entry->ahead_count - i - 1) * sizeof(uint64_t));
        entry->ahead_count--;
    }
}

bool al_apply(al_table *t, const al_write *write)
{
    al_entry *entry = al_make(t, write->key, write->key_bytes);
    bool good = false;

    if (entry == NULL) {
        return false;
    }
    uncount(t, entry);
    t->changing = entry;
    good = tb_cell_apply(t->rule, &entry->cell, &write->change, &t->have, drop_part, t);
    count(t, entry);
    pass_ahead(entry, write->dot.number);
    if (good && entry->cell.count > 0 && tb_dot_order(&entry->cell.parts[0].dot, &write->dot) == 0) {
        good = remember_gone(t, entry);
    }
    good = good && tb_vector_raise(&t->have, &write->dot);
    t->clock = write->dot.number > t->clock ? write->dot.number : t->clock;
    if (good && write->client != 0) {
        good = tb_clients_add(&t->clients, write->client, &(tb_done){write->sequence, write->dot.number, CAIRN_OK});
    }
    al_settle(t, entry);
    return good;
}

bool al_take_cell(al_table *t, const char *key, size_t key_bytes, cairn_unpack *in)
{
    al_entry *entry = al_make(t, key, key_bytes);
    bool good = entry != NULL && tb_cell_load(&entry->cell, in);

    if (entry != NULL) {
        count(t, entry);
        good = good && remember_gone(t, entry);
        al_settle(t, entry);
    }
    return good;
}

static bool merge_entry(al_table *t, al_entry *entry, const al_table *other)
{
    static const tb_cell nothing;
    const al_entry *theirs = al_find(other, entry->entry.key, entry->entry.key_bytes);
    bool good = false;

    uncount(t, entry);
    t->changing = entry;
    good = tb_cell_merge(t->rule, &entry->cell, &t->have, theirs == NULL ? &nothing : &theirs->cell, &other->have,
                         drop_part, t);
    count(t, entry);
    return good && remember_gone(t, entry);
}

bool al_merge(al_table *t, const al_table *other)
{
    for (tb_entry *at = tb_map_next(&other->map, NULL); at != NULL; at = tb_map_next(&other->map, at)) {
        if (al_make(t, at->key, at->key_bytes) == NULL) {
            return false;
        }
    }
    for (tb_entry *at = tb_map_next(&t->map, NULL), *next = NULL; at != NULL; at = next) {
        next = tb_map_next(&t->map, at);
        if (!merge_entry(t, (al_entry *)at, other)) {
            return false;
        }
        al_settle(t, (al_entry *)at);
    }
    for (uint32_t i = 0; i < other->have.count; i++) {
        const tb_dot *origin = &other->have.dots[i];
        al_kept *kept = al_kept_of(t, origin);

        if (kept == NULL) {
            return false;
        }
        if (!tb_vector_has(&t->have, origin)) {
            while (kept->records.count > 0) {
                drop_first(t, kept);
            }
            kept->floor = origin->number;
            (void)tb_vector_raise(&t->have, origin); /* it has an entry */
        }
    }
    t->clock = other->clock > t->clock ? other->clock : t->clock;
    return true;
}

void al_free(al_table *t)
{
    for (uint32_t i = 0; i < t->kept_room; i++) {
        while (t->kept[i].records.count > 0) {
            drop_first(t, &t->kept[i]);
        }
        free(t->kept[i].records.items);
        tb_fifo_end(&t->kept[i].memory);
    }
    for (tb_entry *at = tb_map_next(&t->map, NULL); at != NULL; at = tb_map_next(&t->map, at)) {
        tb_cell_free(&((al_entry *)at)->cell);
        free(((al_entry *)at)->ahead);
    }
    for (; t->gone.count > 0; tb_queue_drop(&t->gone)) {
        free(((al_gone *)tb_queue_at(&t->gone, 0, sizeof(al_gone)))->key);
    }
    free(t->gone.items);
    free(t->kept);
    free(t->have.dots);
    tb_map_free(&t->map);
    tb_clients_free(&t->clients);
    *t = (al_table){.rule = t->rule, .drop = t->drop, .split = t->split, .context = t->context};
}

/* --- invariants --- */

static const char *check_entry(const al_table *t, const al_entry *entry)
{
    for (uint32_t i = 0; i < entry->cell.count; i++) {
        const tb_part *part = &entry->cell.parts[i];

        if ((part->kind != TB_GRAVE) != tb_vector_has(&t->have, &part->dot)) {
            return "a value is of a write that was not heard, or a grave of one that was";
        }
    }
    return entry->cell.count > 1 && t->rule == TB_LAST ? "a key has more than the last value" : NULL;
}

bool al_table_check(const al_table *t, const char **broken)
{
    uint64_t keys = 0;

    *broken = NULL;
    for (tb_entry *at = tb_map_next(&t->map, NULL); at != NULL; at = tb_map_next(&t->map, at)) {
        const char *wrong = check_entry(t, (al_entry *)at);

        keys += tb_cell_digest(t->rule, &((al_entry *)at)->cell) != 0;
        *broken = wrong != NULL ? wrong : *broken;
    }
    if (keys != t->keys) {
        *broken = "the number of keys is not that of the table";
    }
    for (uint32_t i = 0; i < t->have.count && i < t->kept_room; i++) {
        uint64_t before = t->kept[i].floor;

        for (size_t j = 0; j < t->kept[i].records.count; j++) {
            const al_record *record = tb_queue_at(&t->kept[i].records, j, sizeof(al_record));

            *broken = record->number <= before ? "writes of a replica are kept out of order" : *broken;
            before = record->number;
        }
        if (before < t->have.dots[i].number) {
            *broken = "a write is neither kept, nor below what is kept";
        }
    }
    return *broken == NULL;
}
