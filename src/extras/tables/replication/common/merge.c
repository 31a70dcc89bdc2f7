/* Merge rules of tables that any replica writes to. */
#include "extras/tables/replication/common/merge.h"

#include "extras/tables/replication/common/map.h"
#include "foundation/base/array.h"

/* --- vectors --- */

static tb_dot *entry_of(const tb_vector *v, uint32_t id, uint32_t generation)
{
    for (uint32_t i = 0; i < v->count; i++) {
        if (v->dots[i].id == id && v->dots[i].generation == generation) {
            return &v->dots[i];
        }
    }
    return NULL;
}

uint64_t tb_vector_of(const tb_vector *v, uint32_t id, uint32_t generation)
{
    const tb_dot *entry = entry_of(v, id, generation);

    return entry == NULL ? 0 : entry->number;
}

bool tb_vector_has(const tb_vector *v, const tb_dot *dot)
{
    return dot->number <= tb_vector_of(v, dot->id, dot->generation);
}

bool tb_vector_covers(const tb_vector *v, const tb_vector *other)
{
    for (uint32_t i = 0; i < other->count; i++) {
        if (!tb_vector_has(v, &other->dots[i])) {
            return false;
        }
    }
    return true;
}

bool tb_vector_raise(tb_vector *v, const tb_dot *dot)
{
    tb_dot *entry = entry_of(v, dot->id, dot->generation);

    if (entry != NULL) {
        entry->number = dot->number > entry->number ? dot->number : entry->number;
        return true;
    }
    if (!CAIRN_RESERVE(v->dots, v->room, v->count + 1)) {
        return false;
    }
    v->dots[v->count++] = *dot;
    return true;
}

static void save_dot(const tb_dot *dot, cairn_pack *pack)
{
    cairn_pack_u32(pack, dot->id);
    cairn_pack_u32(pack, dot->generation);
    cairn_pack_u64(pack, dot->number);
}

static tb_dot load_dot(cairn_unpack *unpack)
{
    tb_dot dot = {0};

    dot.id = cairn_unpack_u32(unpack);
    dot.generation = cairn_unpack_u32(unpack);
    dot.number = cairn_unpack_u64(unpack);
    return dot;
}

void tb_vector_save(const tb_vector *v, cairn_pack *pack)
{
    cairn_pack_u32(pack, v->count);
    for (uint32_t i = 0; i < v->count; i++) {
        save_dot(&v->dots[i], pack);
    }
}

bool tb_vector_load(tb_vector *v, cairn_unpack *unpack)
{
    uint32_t count = cairn_unpack_u32(unpack);

    for (uint32_t i = 0; i < count && !unpack->bad; i++) {
        tb_dot dot = load_dot(unpack);

        if (!unpack->bad && !tb_vector_raise(v, &dot)) {
            return false;
        }
    }
    return !unpack->bad;
}

/* --- parts --- */

int tb_dot_order(const tb_dot *a, const tb_dot *b)
{
    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    if (a->id != b->id) {
        return a->id < b->id ? -1 : 1;
    }
    return (a->generation > b->generation) - (a->generation < b->generation);
}

static uint32_t place_of(const tb_cell *cell, const tb_dot *dot)
{
    uint32_t i = 0;

    while (i < cell->count && tb_dot_order(&cell->parts[i].dot, dot) > 0) {
        i++;
    }
    return i;
}

static tb_part *find(const tb_cell *cell, const tb_dot *dot)
{
    uint32_t i = place_of(cell, dot);

    return i < cell->count && tb_dot_order(&cell->parts[i].dot, dot) == 0 ? &cell->parts[i] : NULL;
}

static void take_out(tb_cell *cell, tb_part *part)
{
    free(part->data);
    memmove(part, part + 1, (size_t)(cell->parts + cell->count - part - 1) * sizeof(tb_part));
    cell->count--;
}

static bool put_in(tb_cell *cell, const tb_part *part)
{
    uint32_t at = place_of(cell, &part->dot);
    tb_part copy = *part;

    if (cell->count == cell->room) {
        uint32_t room = cell->room == 0 ? 1 : cell->room * 2;
        if (!CAIRN_RESIZE(cell->parts, room)) {
            return false;
        }
        cell->room = room;
    }
    copy.data = malloc(part->bytes + 1);
    if (copy.data == NULL) {
        return false;
    }
    if (part->bytes > 0) {
        memcpy(copy.data, part->data, part->bytes);
    }
    if (cell->count == 1) {
        cell->parts[0].hash = tb_hash_value(cell->parts[0].data, cell->parts[0].bytes);
    }
    copy.hash = cell->count == 0 ? 0 : tb_hash_value(part->data, part->bytes);
    memmove(cell->parts + at + 1, cell->parts + at, (cell->count - at) * sizeof(tb_part));
    cell->parts[at] = copy;
    cell->count++;
    return true;
}

void tb_cell_free(tb_cell *cell)
{
    for (uint32_t i = 0; i < cell->count; i++) {
        free(cell->parts[i].data);
    }
    free(cell->parts);
    *cell = (tb_cell){0};
}

/* --- a write --- */

/* A value is not lost to an equal one, such as that of a write that was asked for at two replicas. */
static bool says_more(const tb_part *dropped, const tb_part *kept)
{
    return dropped->kind != kept->kind || dropped->bytes != kept->bytes ||
           (dropped->bytes > 0 && memcmp(dropped->data, kept->data, dropped->bytes) != 0);
}

/* TB_LAST: of two parts the newer one stays. late: this write was never here. */
static bool keep_newer(tb_cell *cell, const tb_change *change, bool late, tb_drop *drop, void *context)
{
    tb_vector seen = {.dots = (tb_dot *)change->seen, .count = change->seen_count};

    if (cell->count > 0) {
        tb_part *old = cell->parts;

        if (tb_dot_order(&old->dot, &change->part.dot) >= 0) {
            if (late && says_more(&change->part, old)) {
                drop(context, &change->part);
            }
            return true;
        }
        if (!tb_vector_has(&seen, &old->dot) && says_more(old, &change->part)) {
            drop(context, old);
        }
        take_out(cell, old);
    }
    return put_in(cell, &change->part);
}

bool tb_cell_apply(tb_merge rule, tb_cell *cell, const tb_change *change, const tb_vector *have, tb_drop *drop,
                   void *context)
{
    tb_part *grave = NULL;

    if (rule == TB_LAST) {
        return keep_newer(cell, change, true, drop, context);
    }
    for (uint32_t i = 0; i < change->seen_count; i++) {
        tb_part *old = find(cell, &change->seen[i]);

        if (old != NULL && old->kind != TB_GRAVE) {
            take_out(cell, old);
        } else if (old == NULL && !tb_vector_has(have, &change->seen[i]) &&
                   !put_in(cell, &(tb_part){.dot = change->seen[i], .kind = TB_GRAVE})) {
            return false;
        }
    }
    grave = find(cell, &change->part.dot);
    if (grave != NULL) {
        take_out(cell, grave);
        return true;
    }
    return change->part.kind == 0 || put_in(cell, &change->part);
}

/* --- two replicas --- */

/* Has the other replica replaced this part, or is it yet to hear of it? */
static bool is_replaced(const tb_part *part, const tb_cell *other, const tb_vector *theirs)
{
    const tb_part *same = find(other, &part->dot);

    return same == NULL ? tb_vector_has(theirs, &part->dot) : same->kind == TB_GRAVE;
}

static bool merge_last(tb_cell *cell, const tb_cell *other, const tb_vector *theirs, tb_drop *drop, void *context)
{
    if (other->count > 0) {
        tb_change change = {.part = other->parts[0], .seen = theirs->dots, .seen_count = theirs->count};

        return keep_newer(cell, &change, false, drop, context);
    }
    /* They had it, and a newer delete, of which nobody needs to know any more. */
    if (cell->count > 0 && tb_vector_has(theirs, &cell->parts[0].dot)) {
        take_out(cell, cell->parts);
    }
    return true;
}

bool tb_cell_merge(tb_merge rule, tb_cell *cell, const tb_vector *have, const tb_cell *other, const tb_vector *theirs,
                   tb_drop *drop, void *context)
{
    tb_cell before = {0};
    bool good = true;

    if (rule == TB_LAST && cell->count == 0 && other->count > 0 && tb_vector_has(have, &other->parts[0].dot)) {
        return true;
    }
    if (rule == TB_LAST) {
        return merge_last(cell, other, theirs, drop, context);
    }
    before = *cell;
    *cell = (tb_cell){0};
    for (uint32_t i = 0; i < before.count && good; i++) {
        const tb_part *part = &before.parts[i];
        bool stays = part->kind == TB_GRAVE ? !tb_vector_has(theirs, &part->dot) : !is_replaced(part, other, theirs);

        good = !stays || put_in(cell, part);
    }
    for (uint32_t i = 0; i < other->count && good; i++) {
        const tb_part *part = &other->parts[i];
        bool stays = part->kind == TB_GRAVE ? !tb_vector_has(have, &part->dot) : !is_replaced(part, &before, have);

        good = !stays || find(cell, &part->dot) != NULL || put_in(cell, part);
    }
    tb_cell_free(&before);
    return good;
}

/* --- what readers get --- */

bool tb_cell_shows(const tb_cell *cell, uint32_t part)
{
    const tb_part *of = &cell->parts[part];

    if (of->kind != TB_VALUE) {
        return false;
    }
    for (uint32_t i = 0; i < part; i++) {
        const tb_part *newer = &cell->parts[i];

        if (newer->hash == of->hash && newer->kind == TB_VALUE && newer->bytes == of->bytes &&
            memcmp(newer->data, of->data, of->bytes) == 0) {
            return false;
        }
    }
    return true;
}

uint64_t tb_cell_digest(tb_merge rule, const tb_cell *cell)
{
    char text[TB_NUMBER_TEXT];
    uint64_t digest = 0;

    if (rule == TB_COUNTER) {
        return cell->count == 0 ? 0 : tb_hash(text, tb_number_write(tb_cell_sum(cell), text));
    }
    for (uint32_t i = 0; i < cell->count; i++) {
        digest += tb_cell_shows(cell, i) ? tb_hash_value(cell->parts[i].data, cell->parts[i].bytes) | 1 : 0;
    }
    return digest;
}

/* --- as bytes --- */

void tb_cell_save(const tb_cell *cell, cairn_pack *pack)
{
    cairn_pack_u32(pack, cell->count);
    for (uint32_t i = 0; i < cell->count; i++) {
        const tb_part *part = &cell->parts[i];

        save_dot(&part->dot, pack);
        cairn_pack_u8(pack, (uint8_t)part->kind);
        cairn_pack_text(pack, part->data, part->bytes);
    }
}

bool tb_cell_load(tb_cell *cell, cairn_unpack *unpack)
{
    uint32_t count = cairn_unpack_u32(unpack);

    for (uint32_t i = 0; i < count && !unpack->bad; i++) {
        tb_part part = {.dot = load_dot(unpack), .kind = (tb_part_kind)cairn_unpack_u8(unpack)};

        part.data = (uint8_t *)cairn_unpack_text(unpack, &part.bytes);
        unpack->bad = unpack->bad || part.kind < TB_VALUE || part.kind > TB_GRAVE || part.bytes > TB_VALUE_MAX ||
                      find(cell, &part.dot) != NULL;
        if (!unpack->bad && !put_in(cell, &part)) {
            return false;
        }
    }
    return !unpack->bad;
}

/* --- whole numbers --- */

bool tb_number_read(const void *text, size_t bytes, int64_t *number)
{
    const char *at = text;
    const char *end = at + bytes;
    bool minus = at < end && *at == '-';

    *number = 0;
    at += minus || (at < end && *at == '+') ? 1 : 0;
    if (at == end) {
        return false;
    }
    for (; at < end; at++) {
        if (*at < '0' || *at > '9' || *number > TB_NUMBER_MOST / 10) {
            return false;
        }
        *number = *number * 10 + (*at - '0');
    }
    *number = minus ? -*number : *number;
    return *number >= -TB_NUMBER_MOST && *number <= TB_NUMBER_MOST;
}

size_t tb_number_write(int64_t number, char text[TB_NUMBER_TEXT])
{
    char digits[TB_NUMBER_TEXT];
    uint64_t left = number < 0 ? -(uint64_t)number : (uint64_t)number;
    size_t count = 0;
    size_t bytes = 0;

    do {
        digits[count++] = (char)('0' + left % 10);
        left /= 10;
    } while (left != 0);
    if (number < 0) {
        text[bytes++] = '-';
    }
    while (count > 0) {
        text[bytes++] = digits[--count];
    }
    return bytes;
}

int64_t tb_cell_sum(const tb_cell *cell)
{
    int64_t sum = 0;

    for (uint32_t i = 0; i < cell->count; i++) {
        int64_t number = 0;

        if (cell->parts[i].kind == TB_VALUE && tb_number_read(cell->parts[i].data, cell->parts[i].bytes, &number)) {
            sum += number;
        }
    }
    return sum;
}
