/* Records of cores, compressed together (redo.h): a disk that several processes share has fewer
 * bytes to write while a client waits. */
#include "extras/tables/replication/redo/parts.h"

#include <zstd.h>

#define BUNDLE_MOST ((size_t)64 << 20) /* more is damage: one record has at most some MiB */
#define LEVEL       (-20)              /* speed before size: a put may wait for it */

bool redo_compress(redo_compressor *c, const void *data, size_t bytes)
{
    size_t most = ZSTD_compressBound(bytes);
    uint8_t *room = NULL;

    c->context = c->context == NULL ? ZSTD_createCCtx() : c->context;
    c->frame.bytes = 0;
    room = c->context == NULL ? NULL : cairn_pack_extend(&c->frame, most);
    if (room == NULL) {
        return false;
    }
    c->frame.bytes = ZSTD_compressCCtx(c->context, room, most, data, bytes, LEVEL);
    return !ZSTD_isError(c->frame.bytes);
}

void redo_end_compressor(redo_compressor *c)
{
    free(c->frame.data);
    (void)ZSTD_freeCCtx(c->context); /* NULL-safe */
}

cairn_status redo_take_bundle(redo *log, const void *data, size_t bytes)
{
    unsigned long long size = ZSTD_getFrameContentSize(data, bytes);
    uint8_t *plain = size > BUNDLE_MOST ? NULL : malloc((size_t)size + 1); /* errors are large numbers */
    cairn_unpack from = {.data = plain, .bytes = (size_t)size};
    cairn_status status = size > BUNDLE_MOST ? CAIRN_E_CORRUPT : plain == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    if (status == CAIRN_OK && ZSTD_decompress(plain, (size_t)size, data, bytes) != size) {
        status = CAIRN_E_CORRUPT;
    }
    while (status == CAIRN_OK && cairn_unpack_left(&from) > 0) {
        uint64_t table = cairn_unpack_u64(&from);
        size_t length = 0;
        const uint8_t *record = cairn_unpack_text(&from, &length);

        status = from.bad ? CAIRN_E_CORRUPT : redo_take_one(log, table, record, length);
    }
    free(plain);
    return status;
}
