/* The order of a table with a lazy primary copy as bytes: for the image that the log begins with, and
 * for a member that lacks more records than are kept. */
#include "extras/tables/replication/primary_lazy/parts.h"

#define MAGIC 0x314c5054U /* "TPL1" */

static void save_value(const pl_value *value, cairn_pack *pack)
{
    cairn_pack_u64(pack, value->version.number);
    cairn_pack_u32(pack, value->version.replica);
    cairn_pack_text(pack, value->data, value->bytes);
}

static bool save_table(const pl_order *o, cairn_pack *pack)
{
    size_t count = 0;
    tb_entry **all = tb_map_sorted(&o->map, "", 0, NULL, 0, &count);

    if (all == NULL && count > 0) {
        return false;
    }
    cairn_pack_u64(pack, o->keys);
    for (size_t i = 0; i < count; i++) {
        const pl_entry *entry = (const pl_entry *)all[i];

        if (entry->value.version.number != 0) {
            cairn_pack_text(pack, entry->entry.key, entry->entry.key_bytes);
            save_value(&entry->value, pack);
        }
    }
    free(all);
    return true;
}

/* Those that may have to be taken back, and whole: those that are not applied yet. */
static void save_records(const pl_order *o, bool whole, cairn_pack *pack)
{
    uint64_t first = o->first > o->safe ? o->first : o->safe + 1;
    uint64_t last = whole ? o->last : o->applied;

    first = first > o->applied + 1 ? o->applied + 1 : first;
    cairn_pack_u64(pack, first);
    cairn_pack_u64(pack, last);
    for (uint64_t i = first; i <= last; i++) {
        const pl_record *record = pl_record_at(o, i);

        cairn_pack_text(pack, record->of->data, record->bytes);
        for (uint32_t j = 0; i <= o->applied && j < record->count; j++) {
            save_value(j == 0 ? &record->old : &record->more[j - 1], pack);
        }
    }
}

bool pl_image(const pl_order *o, bool whole, cairn_pack *pack)
{
    uint32_t epochs = o->epoch_count;
    size_t begin = pack->bytes;

    while (epochs > 0 && o->epochs[epochs - 1].number > o->applied) {
        epochs--;
    }
    cairn_pack_u32(pack, MAGIC);
    cairn_pack_u64(pack, o->applied);
    cairn_pack_u64(pack, o->safe < o->applied ? o->safe : o->applied);
    cairn_pack_u32(pack, epochs);
    for (uint32_t i = 0; i < epochs; i++) {
        cairn_pack_u64(pack, o->epochs[i].epoch);
        cairn_pack_u64(pack, o->epochs[i].number);
    }
    tb_clients_save(&o->clients, o->applied, pack);
    if (!save_table(o, pack)) {
        return false;
    }
    save_records(o, whole, pack);
    if (cairn_pack_ok(pack)) {
        cairn_pack_u64(pack, tb_hash(pack->data + begin, pack->bytes - begin));
    }
    return cairn_pack_ok(pack);
}

/* --- and back --- */

/* false: no memory, or in->bad. */
static bool load_value(cairn_unpack *in, pl_value *value)
{
    const uint8_t *data = NULL;

    value->version.number = cairn_unpack_u64(in);
    value->version.replica = cairn_unpack_u32(in);
    data = cairn_unpack_text(in, &value->bytes);
    in->bad = in->bad || value->bytes > TB_VALUE_MAX;
    if (in->bad || value->version.number == 0) {
        return !in->bad;
    }
    return pl_value_make(value, data, value->bytes);
}

static bool load_table(pl_order *o, cairn_unpack *in)
{
    uint64_t keys = cairn_unpack_u64(in);

    for (uint64_t i = 0; i < keys; i++) {
        size_t key_bytes = 0;
        const char *key = (const char *)cairn_unpack_text(in, &key_bytes);
        pl_value value = {0};

        if (!load_value(in, &value)) {
            return false;
        }
        if (value.version.number == 0 || value.version.number > o->applied || key_bytes > TB_KEY_MAX ||
            pl_find(o, key, key_bytes) != NULL) {
            pl_value_end(&value);
            in->bad = true;
            return false;
        }
        if (!pl_set(o, key, key_bytes, &value)) {
            pl_value_end(&value);
            return false;
        }
    }
    return true;
}

/* It was applied: its changes are in the table, and here is what they replaced. */
static bool load_applied(pl_order *o, const uint8_t *data, size_t bytes, cairn_unpack *in)
{
    pl_record *record = pl_keep(o, data, bytes);

    if (record == NULL) {
        return false;
    }
    record->applied = true;
    for (uint32_t i = 0; i < record->count; i++) {
        pl_value *old = pl_old(record, i);

        if (!load_value(in, old)) {
            return false;
        }
        in->bad = in->bad || old->version.number > o->last;
    }
    return true;
}

static bool load_records(pl_order *o, cairn_unpack *in)
{
    uint64_t first = cairn_unpack_u64(in);
    uint64_t last = cairn_unpack_u64(in);

    in->bad = in->bad || first == 0 || first > o->applied + 1 || last < o->applied;
    o->first = first;
    o->last = first - 1;
    while (!in->bad && o->last < last) {
        size_t bytes = 0;
        const uint8_t *data = cairn_unpack_text(in, &bytes);
        pl_head head;

        in->bad = in->bad || !pl_head_read(data, bytes, &head) || head.number != o->last + 1;
        if (in->bad || !(head.number <= o->applied ? load_applied(o, data, bytes, in) : pl_append(o, data, bytes))) {
            return false;
        }
    }
    return !in->bad && pl_apply(o, o->last);
}

cairn_status pl_image_load(pl_order *o, const void *image, size_t bytes)
{
    cairn_unpack in = {.data = image, .bytes = bytes < sizeof(uint64_t) ? 0 : bytes - sizeof(uint64_t)};
    uint64_t sum = 0;
    uint32_t epochs = 0;
    bool good = cairn_unpack_u32(&in) == MAGIC;

    if (good) {
        memcpy(&sum, in.data + in.bytes, sizeof sum);
        good = sum == tb_hash(image, in.bytes);
    }

    o->applied = cairn_unpack_u64(&in);
    o->safe = cairn_unpack_u64(&in);
    epochs = cairn_unpack_u32(&in);
    in.bad = in.bad || !good || o->safe > o->applied;
    for (uint32_t i = 0; i < epochs && good && !in.bad; i++) {
        uint64_t epoch = cairn_unpack_u64(&in);

        good = pl_begin_epoch(o, epoch, cairn_unpack_u64(&in));
    }
    good = good && tb_clients_load(&o->clients, &in) && load_table(o, &in) && load_records(o, &in);
    if (in.bad || (good && cairn_unpack_left(&in) != 0)) {
        return CAIRN_E_CORRUPT;
    }
    if (good) {
        const char *broken = NULL;

        return pl_order_check(o, &broken) ? CAIRN_OK : CAIRN_E_CORRUPT;
    }
    return CAIRN_E_NOMEM;
}
