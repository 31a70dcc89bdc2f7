/* A record of a table with a lazy primary copy, as its bytes have it. */
#include "extras/tables/replication/primary_lazy/parts.h"

bool pl_change_read(pl_head *head, pl_change *change)
{
    change->gone = cairn_unpack_u8(&head->rest) != 0;
    change->key = (const char *)cairn_unpack_text(&head->rest, &change->key_bytes);
    change->value = cairn_unpack_text(&head->rest, &change->bytes);
    return !head->rest.bad;
}

/* head->rest is bad if the bytes are too few. */
pl_head pl_head_at(const void *data, size_t bytes)
{
    cairn_unpack in = {.data = data, .bytes = bytes};
    pl_head head;

    head.kind = (pl_kind)cairn_unpack_u8(&in);
    head.number = cairn_unpack_u64(&in);
    head.epoch = cairn_unpack_u64(&in);
    head.replica = cairn_unpack_u32(&in);
    head.client = cairn_unpack_u64(&in);
    head.sequence = cairn_unpack_u64(&in);
    head.status = cairn_unpack_u32(&in);
    head.count = cairn_unpack_u32(&in);
    head.rest = in;
    return head;
}

bool pl_head_read(const void *data, size_t bytes, pl_head *head)
{
    cairn_unpack in;
    pl_change change;

    *head = pl_head_at(data, bytes);
    in = head->rest;
    if (in.bad || head->number == 0 || head->epoch == 0 || head->count > TB_WRITES_MAX ||
        (head->kind != PL_WRITES && (head->kind != PL_BEGIN || head->count != 0))) {
        return false;
    }
    for (uint32_t i = 0; i < head->count; i++) {
        if (!pl_change_read(head, &change) || change.key_bytes > TB_KEY_MAX || change.bytes > TB_VALUE_MAX) {
            return false;
        }
    }
    if (cairn_unpack_left(&head->rest) != 0) {
        return false;
    }
    head->rest = in;
    return true;
}

pl_head pl_head_of(const pl_record *record)
{
    return pl_head_at(record->of->data, record->bytes);
}
