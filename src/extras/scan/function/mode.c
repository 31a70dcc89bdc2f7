/* Counts of values, and the largest of them: see mode.h. */
#include "extras/scan/function/mode.h"

#include "extras/scan/function/text_range.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"

#include <math.h>

enum { HEAD = 12, FIRST_SIZE = 16, FIRST_ROOM = 128 };

typedef struct entry {
    uint64_t count;
    cairn_field text;
} entry;

static entry entry_at(const cairn_mode *mode, uint32_t at)
{
    const char *head = mode->entries + at;
    uint64_t count;
    uint32_t bytes;

    memcpy(&count, head, sizeof count);
    memcpy(&bytes, head + sizeof count, sizeof bytes);
    return (entry){count, {head + HEAD, bytes}};
}

static bool is_same(cairn_field a, cairn_field b)
{
    return a.bytes == b.bytes && memcmp(a.text, b.text, a.bytes) == 0;
}

static int compare_values(const cairn_mode *mode, cairn_field a, cairn_field b)
{
    int order = mode->of_numbers
                    ? cairn_number_compare(cairn_number_parse(a.text, a.bytes), cairn_number_parse(b.text, b.bytes))
                    : 0;

    return order != 0 ? order : cairn_text_compare(a, b);
}

/* The slot of this text, or the free one where it is to be. */
static uint32_t slot_of(const cairn_mode *mode, cairn_field text)
{
    uint32_t slot = (uint32_t)cairn_digest_of(text.text, text.bytes).low & (mode->size - 1);

    while (mode->slots[slot] != 0 && !is_same(entry_at(mode, mode->slots[slot] - 1).text, text)) {
        slot = (slot + 1) & (mode->size - 1);
    }
    return slot;
}

static bool grow(cairn_mode *mode)
{
    uint32_t size = mode->size == 0 ? FIRST_SIZE : mode->size * 2;
    uint32_t *slots = calloc(size, sizeof *slots);

    if (slots == NULL) {
        return false;
    }
    free(mode->slots);
    mode->slots = slots;
    mode->size = size;
    for (uint32_t at = 0; at < mode->bytes; at += HEAD + (uint32_t)entry_at(mode, at).text.bytes) {
        mode->slots[slot_of(mode, entry_at(mode, at).text)] = at + 1;
    }
    return true;
}

static void lose(cairn_mode *mode)
{
    bool of_numbers = mode->of_numbers;

    free(mode->entries);
    free(mode->slots);
    memset(mode, 0, sizeof *mode);
    mode->of_numbers = of_numbers;
    mode->too_many = true;
}

/* It fits. */
static cairn_status append(cairn_mode *mode, uint32_t slot, cairn_field text)
{
    uint32_t need = mode->bytes + HEAD + (uint32_t)text.bytes, bytes = (uint32_t)text.bytes;

    if (need > mode->room) {
        uint32_t room = need * 2 > CAIRN_MODE_BYTES ? CAIRN_MODE_BYTES : need * 2;
        if (!CAIRN_RESIZE(mode->entries, room)) {
            return CAIRN_E_NOMEM;
        }
        mode->room = room;
    }
    char *head = mode->entries + mode->bytes;
    memset(head, 0, sizeof(uint64_t));
    memcpy(head + sizeof(uint64_t), &bytes, sizeof bytes);
    memcpy(head + HEAD, text.text, bytes);
    mode->slots[slot] = mode->bytes + 1;
    mode->bytes = need;
    mode->used++;
    return CAIRN_OK;
}

static cairn_status add_count(cairn_mode *mode, cairn_field text, uint64_t count)
{
    if (mode->too_many) {
        return CAIRN_OK;
    }
    if (mode->used >= mode->size / 2 && !grow(mode)) {
        return CAIRN_E_NOMEM;
    }
    uint32_t slot = slot_of(mode, text);
    if (mode->slots[slot] == 0) {
        if (mode->bytes + HEAD + text.bytes > CAIRN_MODE_BYTES) {
            lose(mode);
            return CAIRN_OK;
        }
        cairn_status status = append(mode, slot, text);
        if (status != CAIRN_OK) {
            return status;
        }
    }
    uint32_t at = mode->slots[slot] - 1;
    entry own = entry_at(mode, at), best = entry_at(mode, mode->best);
    own.count += count;
    memcpy(mode->entries + at, &own.count, sizeof own.count);
    /* Counts only rise, so no other one can have become the best. */
    if (own.count > best.count || (own.count == best.count && compare_values(mode, own.text, best.text) < 0)) {
        mode->best = at;
    }
    return CAIRN_OK;
}

static cairn_status make(cairn_mode **mode, bool of_numbers)
{
    if (*mode != NULL) {
        return CAIRN_OK;
    }
    cairn_mode *made = calloc(1, sizeof *made);
    char *entries = malloc(FIRST_ROOM);
    if (made == NULL || entries == NULL) {
        free(made);
        free(entries);
        return CAIRN_E_NOMEM;
    }
    *made = (cairn_mode){.of_numbers = of_numbers, .entries = entries, .room = FIRST_ROOM};
    *mode = made;
    return CAIRN_OK;
}

cairn_status cairn_mode_add_text(cairn_mode **mode, cairn_field text)
{
    cairn_status status = make(mode, false);

    return status == CAIRN_OK ? add_count(*mode, text, 1) : status;
}

/* Whole numbers of up to 64 bits with all their digits. */
static void print_number(cairn_number number, char text[CAIRN_NUMBER_TEXT])
{
    if (number.kind == CAIRN_NUMBER_WIDE && fabs(number.wide) <= 0x1p64 && number.wide == trunc(number.wide)) {
        cairn_fixed_print(((cairn_i128)number.wide + number.fixed) * CAIRN_FIXED_ONE, text);
    } else {
        cairn_number_print(number, text);
    }
}

cairn_status cairn_mode_add_number(cairn_mode **mode, cairn_number number)
{
    char text[CAIRN_NUMBER_TEXT];
    cairn_status status = make(mode, true);

    print_number(number, text);
    return status == CAIRN_OK ? add_count(*mode, (cairn_field){text, strlen(text)}, 1) : status;
}

cairn_status cairn_mode_merge(cairn_mode **mode, const cairn_mode *other)
{
    cairn_status status = other == NULL ? CAIRN_OK : make(mode, other->of_numbers);

    if (status == CAIRN_OK && cairn_mode_is_lost(other)) {
        lose(*mode);
    }
    for (uint32_t at = 0; other != NULL && at < other->bytes && status == CAIRN_OK;) {
        entry from = entry_at(other, at);

        status = add_count(*mode, from.text, from.count);
        at += HEAD + (uint32_t)from.text.bytes;
    }
    return status;
}

void cairn_mode_clear(cairn_mode **mode)
{
    if (*mode != NULL) {
        free((*mode)->entries);
        free((*mode)->slots);
        free(*mode);
        *mode = NULL;
    }
}

cairn_field cairn_mode_value(const cairn_mode *mode)
{
    return mode == NULL || mode->used == 0 ? (cairn_field){"", 0} : entry_at(mode, mode->best).text;
}

size_t cairn_mode_memory(const cairn_mode *mode)
{
    return mode == NULL ? 0 : sizeof *mode + mode->room + mode->size * sizeof *mode->slots;
}

void cairn_mode_pack(const cairn_mode *mode, cairn_pack *pack)
{
    cairn_pack_u8(pack, cairn_mode_is_lost(mode));
    cairn_pack_u32(pack, mode == NULL ? 0 : mode->used);
    for (uint32_t at = 0; mode != NULL && at < mode->bytes;) {
        entry own = entry_at(mode, at);

        cairn_pack_u64(pack, own.count);
        cairn_pack_text(pack, own.text.text, own.text.bytes);
        at += HEAD + (uint32_t)own.text.bytes;
    }
}

static cairn_status unpack_entry(cairn_mode *mode, cairn_unpack *unpack)
{
    uint32_t before = mode->used;
    uint64_t count = cairn_unpack_u64(unpack);
    cairn_field text;

    text.text = (const char *)cairn_unpack_text(unpack, &text.bytes);
    if (unpack->bad || count == 0 || text.bytes == 0 ||
        (mode->of_numbers &&
         (text.bytes >= CAIRN_NUMBER_TEXT || cairn_number_parse(text.text, text.bytes).kind == CAIRN_NUMBER_NONE))) {
        return CAIRN_E_CORRUPT;
    }
    cairn_status status = add_count(mode, text, count);
    /* The same value twice, or too many. */
    return status == CAIRN_OK && mode->used == before ? CAIRN_E_CORRUPT : status;
}

cairn_status cairn_mode_unpack(cairn_mode **mode, bool of_numbers, cairn_unpack *unpack)
{
    uint8_t lost = cairn_unpack_u8(unpack);
    uint32_t count = cairn_unpack_u32(unpack);

    *mode = NULL;
    if (unpack->bad || lost > 1 || (lost != 0 && count > 0)) {
        return CAIRN_E_CORRUPT;
    }
    cairn_status status = lost != 0 || count > 0 ? make(mode, of_numbers) : CAIRN_OK;
    if (status == CAIRN_OK && lost != 0) {
        lose(*mode);
    }
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = unpack_entry(*mode, unpack);
    }
    if (status != CAIRN_OK) {
        cairn_mode_clear(mode);
    }
    return status;
}
