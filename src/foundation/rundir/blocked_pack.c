/* The record of a wait in memory, and as bytes: all up to its lists, and then each list as a count and
 * its items. A program under --transparent links this file, which therefore needs no library. */
#include "foundation/rundir/blocked.h"

#include "foundation/base/array.h"

#define HEAD_BYTES offsetof(cairn_blocked, waits)
#define LISTS(X)   X(waits) X(terms) X(communicators) X(runs) X(unmatched) X(window_locks) X(channels)

bool cairn_blocked_equals(const cairn_blocked *a, const cairn_blocked *b)
{
    bool equals = memcmp(a, b, HEAD_BYTES) == 0;

#define COMPARE(list)                                                                                                  \
    equals = equals && a->list.count == b->list.count &&                                                               \
             (a->list.count == 0 || memcmp(a->list.items, b->list.items, a->list.count * sizeof *a->list.items) == 0);
    LISTS(COMPARE)
    return equals;
}

void cairn_blocked_free(cairn_blocked *blocked)
{
#define FREE(list) free(blocked->list.items);
    LISTS(FREE)
    *blocked = (cairn_blocked){0};
}

void cairn_blocked_pack(const cairn_blocked *blocked, cairn_pack *into)
{
    cairn_pack_bytes(into, blocked, HEAD_BYTES);
#define PUT(list)                                                                                                      \
    cairn_pack_u32(into, blocked->list.count);                                                                         \
    cairn_pack_bytes(into, blocked->list.items, blocked->list.count * sizeof *blocked->list.items);
    LISTS(PUT)
}

/* `items` is the address of the list's pointer. */
static bool take_list(cairn_unpack *from, void *items, uint32_t *count, size_t item_bytes)
{
    const uint32_t stored = cairn_unpack_u32(from);
    const uint8_t *const data = cairn_unpack_bytes(from, (uint64_t)stored * item_bytes);
    void *block;

    if (data == NULL || !cairn_array_resize(items, stored, item_bytes)) {
        return false;
    }
    memcpy((void *)&block, items, sizeof block);
    memcpy(block, data, stored * item_bytes);
    *count = stored;
    return true;
}

bool cairn_blocked_unpack(cairn_unpack *from, cairn_blocked *blocked)
{
    const uint8_t *const head = cairn_unpack_bytes(from, HEAD_BYTES);

    if (head == NULL) {
        return false;
    }
    memcpy(blocked, head, HEAD_BYTES);
#define TAKE(list) &&take_list(from, (void *)&blocked->list.items, &blocked->list.count, sizeof *blocked->list.items)
    return blocked->serial != 0 LISTS(TAKE);
}
