#include "protocols/snapshot/part/parcel.h"

#include "foundation/base/pack.h"

#include <stdlib.h>
#include <string.h>

#define MAGIC       "CAIRNPAR"
#define MAGIC_BYTES 8
#define HEAD_BYTES  16 /* magic, and the bytes of the manifest */
#define STATE_ALIGN 64

static uint64_t aligned(uint64_t offset, uint64_t to)
{
    return (offset + to - 1) / to * to;
}

/* ---------------------------------------------------------------- making */

static void add(cairn_parcel *parcel, const void *data, uint64_t bytes, uint64_t align)
{
    uint64_t offset = aligned(parcel->bytes, align);

    if (bytes != 0) {
        parcel->extents[parcel->extent_count++] = (cairn_parcel_extent){.offset = offset, .bytes = bytes, .data = data};
    }
    parcel->bytes = offset + bytes;
}

cairn_status cairn_parcel_make(cairn_parcel *parcel, const cairn_part_head *head, const cairn_state *states,
                               size_t state_count, const cairn_in_flight *messages, size_t message_count)
{
    cairn_pack pack = {0};
    uint64_t manifest;

    *parcel = (cairn_parcel){.extents = calloc(1 + state_count + 2 * message_count, sizeof(cairn_parcel_extent))};
    cairn_pack_bytes(&pack, MAGIC, MAGIC_BYTES);
    cairn_pack_u64(&pack, 0);
    cairn_manifest_pack(&pack, head, states, state_count, messages, message_count);
    manifest = pack.bytes - HEAD_BYTES;
    if (!cairn_pack_ok(&pack) || parcel->extents == NULL) {
        free(pack.data);
        cairn_parcel_free(parcel);
        return CAIRN_E_NOMEM;
    }
    for (size_t i = 0; i < 8; i++) {
        pack.data[MAGIC_BYTES + i] = (uint8_t)(manifest >> (8 * i));
    }
    parcel->manifest = pack.data;
    add(parcel, pack.data, pack.bytes, 1);
    for (size_t i = 0; i < state_count; i++) {
        add(parcel, states[i].data, states[i].bytes, STATE_ALIGN);
    }
    for (size_t i = 0; i < message_count; i++) {
        add(parcel, messages[i].payload, messages[i].bytes, 8);
        if (messages[i].vector != NULL) {
            add(parcel, messages[i].vector, head->count * sizeof(uint64_t), 8);
        }
    }
    return CAIRN_OK;
}

void cairn_parcel_free(cairn_parcel *parcel)
{
    free(parcel->manifest);
    free(parcel->extents);
    *parcel = (cairn_parcel){0};
}

/* The last extent that begins at or before this offset. */
static size_t extent_at(const cairn_parcel *parcel, uint64_t offset)
{
    size_t low = 0;
    size_t high = parcel->extent_count;

    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;

        if (parcel->extents[middle].offset <= offset) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

void cairn_parcel_read(const cairn_parcel *parcel, uint64_t offset, void *to, size_t bytes)
{
    uint64_t end = offset + bytes;
    char *at = to;

    for (size_t i = extent_at(parcel, offset); offset < end; i++) {
        const cairn_parcel_extent *e = &parcel->extents[i];
        uint64_t inside = offset - e->offset;
        uint64_t next = i + 1 < parcel->extent_count ? parcel->extents[i + 1].offset : parcel->bytes;
        uint64_t stop = next < end ? next : end;
        uint64_t data = inside < e->bytes ? e->bytes - inside : 0;
        uint64_t copied = data < stop - offset ? data : stop - offset;

        if (copied != 0) {
            memcpy(at, (const char *)e->data + inside, (size_t)copied);
        }
        memset(at + copied, 0, (size_t)(stop - offset - copied)); /* between two extents */
        at += stop - offset;
        offset = stop;
    }
}

/* ---------------------------------------------------------------- opening */

static cairn_status corrupt(cairn_error *error, const char *what)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "a part from memory: %s", what);
}

/* Where the next `size` bytes lie, or NULL. */
static const char *take(const char *data, size_t bytes, uint64_t *at, uint64_t align, uint64_t size)
{
    uint64_t offset = aligned(*at, align);

    if (size == 0) {
        *at = offset;
        return data;
    }
    if (offset > bytes || size > bytes - offset) {
        return NULL;
    }
    *at = offset + size;
    return data + offset;
}

static cairn_status find_bytes(cairn_opened_parcel *out, const char *data, size_t bytes, uint64_t at,
                               cairn_error *error)
{
    bool all = true;

    for (size_t i = 0; i < out->state_count && all; i++) {
        out->states[i].data = take(data, bytes, &at, STATE_ALIGN, out->states[i].bytes);
        all = out->states[i].data != NULL;
    }
    for (size_t i = 0; i < out->message_count && all; i++) {
        cairn_in_flight *m = &out->messages[i];

        m->payload = take(data, bytes, &at, 8, m->bytes);
        all = m->payload != NULL;
        if (all && m->vector != NULL) {
            m->vector = (const uint64_t *)(const void *)take(data, bytes, &at, 8, out->head.count * sizeof(uint64_t));
            all = m->vector != NULL;
        }
    }
    return all && at == bytes ? CAIRN_OK : corrupt(error, "its elements are cut off, or there is more behind them");
}

cairn_status cairn_parcel_open(cairn_opened_parcel *out, const void *data, size_t bytes, cairn_error *error)
{
    cairn_unpack u = {.data = data, .bytes = bytes};
    const uint8_t *magic = cairn_unpack_bytes(&u, MAGIC_BYTES);
    uint64_t manifest = cairn_unpack_u64(&u);
    cairn_status status;

    *out = (cairn_opened_parcel){0};
    if (u.bad || memcmp(magic, MAGIC, MAGIC_BYTES) != 0 || manifest > cairn_unpack_left(&u)) {
        return corrupt(error, "no part at all");
    }
    u.bytes = HEAD_BYTES + (size_t)manifest;
    status = cairn_manifest_unpack(out, &u, "a part from memory", error);
    if (status == CAIRN_OK) {
        status = cairn_unpack_left(&u) == 0 ? find_bytes(out, data, bytes, u.at, error)
                                            : corrupt(error, "there is more in its manifest");
    }
    if (status != CAIRN_OK) {
        cairn_parcel_close(out);
    }
    return status;
}

void cairn_parcel_close(cairn_opened_parcel *opened)
{
    cairn_manifest_free(opened);
}
