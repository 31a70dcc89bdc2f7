/* A copy of a table on its way to a replica that lacks more than is kept, piece by piece. A piece is
 * sent when the one before it has arrived, and again when nothing is heard. */
#ifndef CAIRN_REPLICATE_PIECES_H
#define CAIRN_REPLICATE_PIECES_H

#include "foundation/base/pack.h"

/* At who has the table. Begins as zeros. */
typedef struct tb_copy_out {
    cairn_pack data; /* no data: nothing is on its way */
    uint64_t number; /* names it */
    size_t at;
} tb_copy_out;

/* At who gets it. */
typedef struct tb_copy_in {
    uint8_t *data;
    size_t bytes, at;
    uint64_t number;
} tb_copy_in;

static inline void tb_copy_out_end(tb_copy_out *copy)
{
    free(copy->data.data);
    *copy = (tb_copy_out){0};
}

static inline void tb_copy_in_end(tb_copy_in *copy)
{
    free(copy->data);
    *copy = (tb_copy_in){0};
}

/* What has arrived up to here. false: it is of another copy, or nothing was new. */
static inline bool tb_copy_out_got(tb_copy_out *copy, uint64_t number, uint64_t at)
{
    if (copy->data.data == NULL || number != copy->number || at > copy->data.bytes || (at != 0 && at <= copy->at)) {
        return false;
    }
    copy->at = at;
    return true;
}

/* The next piece, or one that is there already. A new copy takes the place of another one. logged: so
 * does each first piece; what was there was torn. false: no memory, or unpack->bad. */
static inline bool tb_copy_in_add(tb_copy_in *copy, cairn_unpack *unpack, bool logged)
{
    uint64_t number = cairn_unpack_u64(unpack);
    uint64_t total = cairn_unpack_u64(unpack);
    uint64_t at = cairn_unpack_u64(unpack);
    size_t bytes = 0;
    const uint8_t *data = cairn_unpack_text(unpack, &bytes);

    unpack->bad = unpack->bad || bytes == 0 || at > total || bytes > total - at;
    if (unpack->bad) {
        return false;
    }
    if (copy->data == NULL || number != copy->number || total != copy->bytes || (logged && at == 0)) {
        tb_copy_in_end(copy);
        copy->number = number;
        copy->bytes = total;
        copy->data = malloc(total);
        if (copy->data == NULL) {
            return false;
        }
    }
    if (at == copy->at) {
        memcpy(copy->data + at, data, bytes);
        copy->at += bytes;
    }
    return true;
}

#endif
