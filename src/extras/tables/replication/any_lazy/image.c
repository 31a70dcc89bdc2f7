/* A table that any member writes to, as bytes: for the image that the log begins with, and for a member
 * that lacks more writes than are kept. */
#include "extras/tables/replication/any_lazy/parts.h"
#include "extras/tables/replication/common/limits.h"

#define MAGIC 0x314c4154U /* "TAL1" */

static bool save_cells(const al_table *t, cairn_pack *pack)
{
    size_t count = 0;
    tb_entry **all = tb_map_sorted(&t->map, "", 0, NULL, 0, &count);

    if (all == NULL && count > 0) {
        return false;
    }
    cairn_pack_u64(pack, count);
    for (size_t i = 0; i < count; i++) {
        const al_entry *entry = (const al_entry *)all[i];

        cairn_pack_text(pack, entry->entry.key, entry->entry.key_bytes);
        tb_cell_save(&entry->cell, pack);
    }
    free(all);
    return true;
}

/* Many writes to few keys are far longer than the table. A member that lacks them after a crash
 * gets a copy then, which is less to send. TB_LAST keeps them: a copy does not tell all
 * that was dropped. */
static bool is_copy_shorter(const al_table *t, size_t table_bytes)
{
    return t->rule != TB_LAST && t->held > TB_IMAGE_KEPT && t->held / 2 > table_bytes;
}

/* Own writes that are not in the table yet are in each whole image. */
static void save_kept(const al_table *t, bool whole, size_t table_bytes, cairn_pack *pack)
{
    const bool all = whole && !is_copy_shorter(t, table_bytes);

    for (uint32_t i = 0; i < t->have.count; i++) {
        const al_kept *kept = whole && i < t->kept_room ? &t->kept[i] : NULL;
        const uint64_t floor = all && kept != NULL ? kept->floor : t->have.dots[i].number;
        const size_t first = kept == NULL ? 0 : al_after(kept, floor);
        const size_t end = kept == NULL ? 0 : kept->records.count;

        cairn_pack_u64(pack, floor);
        cairn_pack_u64(pack, end - first);
        for (size_t j = first; j < end; j++) {
            const al_record *record = tb_queue_at(&kept->records, j, sizeof(al_record));

            cairn_pack_text(pack, record->data, record->bytes);
        }
    }
}

bool al_image(const al_table *t, bool whole, cairn_pack *pack)
{
    size_t begin = pack->bytes;

    cairn_pack_u32(pack, MAGIC);
    cairn_pack_u8(pack, (uint8_t)t->rule);
    cairn_pack_u64(pack, t->clock);
    tb_vector_save(&t->have, pack);
    tb_clients_save(&t->clients, UINT64_MAX, pack);
    if (!save_cells(t, pack)) {
        return false;
    }
    save_kept(t, whole, pack->bytes - begin, pack);
    if (cairn_pack_ok(pack)) {
        cairn_pack_u64(pack, tb_hash(pack->data + begin, pack->bytes - begin));
    }
    return cairn_pack_ok(pack);
}

static bool load_cells(al_table *t, cairn_unpack *in)
{
    uint64_t count = cairn_unpack_u64(in);

    for (uint64_t i = 0; i < count && !in->bad; i++) {
        size_t key_bytes = 0;
        const char *key = (const char *)cairn_unpack_text(in, &key_bytes);

        in->bad = in->bad || key_bytes > TB_KEY_MAX || al_find(t, key, key_bytes) != NULL;
        if (!in->bad && !al_take_cell(t, key, key_bytes, in)) {
            return false;
        }
    }
    return !in->bad;
}

static bool load_kept(al_table *t, cairn_unpack *in)
{
    for (uint32_t i = 0; i < t->have.count && !in->bad; i++) {
        tb_dot origin = t->have.dots[i];
        al_kept *kept = al_kept_of(t, &origin);
        uint64_t count = 0;

        if (kept == NULL) {
            return false;
        }
        kept->floor = cairn_unpack_u64(in);
        count = cairn_unpack_u64(in);
        for (uint64_t j = 0; j < count && !in->bad; j++) {
            size_t bytes = 0;
            const uint8_t *data = cairn_unpack_text(in, &bytes);
            al_write write = {0};
            bool good = data != NULL && al_write_read(data, bytes, &write);

            in->bad = in->bad || !good || write.dot.id != origin.id || write.dot.generation != origin.generation;
            good = in->bad || al_keep(t, &write, data, bytes);
            al_write_end(&write);
            if (!good) {
                return false;
            }
        }
    }
    return !in->bad;
}

cairn_status al_image_load(al_table *t, const void *image, size_t bytes)
{
    cairn_unpack in = {.data = image, .bytes = bytes < sizeof(uint64_t) ? 0 : bytes - sizeof(uint64_t)};
    uint64_t sum = 0;
    const char *broken = NULL;
    bool good = cairn_unpack_u32(&in) == MAGIC && cairn_unpack_u8(&in) == t->rule;

    if (!good) {
        return CAIRN_E_CORRUPT;
    }
    memcpy(&sum, in.data + in.bytes, sizeof sum);
    if (sum != tb_hash(image, in.bytes)) {
        return CAIRN_E_CORRUPT;
    }
    t->clock = cairn_unpack_u64(&in);
    good =
        tb_vector_load(&t->have, &in) && tb_clients_load(&t->clients, &in) && load_cells(t, &in) && load_kept(t, &in);
    if (in.bad || (good && cairn_unpack_left(&in) != 0)) {
        return CAIRN_E_CORRUPT;
    }
    if (!good) {
        return CAIRN_E_NOMEM;
    }
    return al_table_check(t, &broken) ? CAIRN_OK : CAIRN_E_CORRUPT;
}
