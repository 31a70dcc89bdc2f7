/* What this process has read. */
#include "scan.h"

#include "foundation/base/array.h"

cairn_status scan_note_read(scan *s, scan_read read)
{
    if (!CAIRN_RESERVE(s->reads.items, s->reads.room, s->reads.count + 1)) {
        return CAIRN_E_NOMEM;
    }
    s->reads.items[s->reads.count++] = read;
    return CAIRN_OK;
}

cairn_status scan_forget(scan *s, uint32_t generation)
{
    s->generation = generation;
    s->asked = false;
    s->leases = 0;
    s->begun = s->begun_apart = s->collect = s->part_sent = false;
    memset(s->as_second, 0, sizeof s->as_second);
    s->wrong = false;
    s->reads.count = 0;
    scan_drop_runs(s, &s->runs);
    scan_drop_runs(s, &s->apart_runs);
    cairn_status status = cairn_groups_clear(&s->apart);
    return status == CAIRN_OK ? cairn_groups_clear(&s->groups) : status;
}

void scan_pack_read(const scan_read *read, cairn_pack *pack)
{
    cairn_pack_u32(pack, read->block);
    cairn_pack_u8(pack, read->done);
    cairn_pack_u64(pack, read->cursor);
    cairn_pack_u64(pack, read->rows);
}

scan_read scan_unpack_read(cairn_unpack *unpack)
{
    scan_read read;

    read.block = cairn_unpack_u32(unpack);
    read.done = cairn_unpack_u8(unpack) != 0;
    read.cursor = cairn_unpack_u64(unpack);
    read.rows = cairn_unpack_u64(unpack);
    return read;
}
