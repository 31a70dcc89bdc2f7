/* A table that takes part in a transaction: Gray and Lamport (2006), figure 1, with the states
 * working, prepared, committed and aborted. Working and aborted leave no record: a transaction that
 * is not known was aborted, or has not come yet. */
#include "extras/tables/replication/txn/participant.h"

#include <string.h>

/* Who has committed keeps its record until all have (CM_FORGET), so that a stand-in can ask. Only the
 * coordinator takes a refusal back, when it has aborted: before that a late PREPARE would be voted for.
 *
 * When all have committed and some have forgotten, a stand-in that comes late takes these for ones that
 * have not voted. They refuse, and others hear ABORT after they have committed: there is nothing left
 * to abort, and nothing to commit for those.
 *
 * Who is in doubt and is told to forget got PREPARE after ABORT. */
cm_change cm_participant_step(cm_state state, cm_word word)
{
    static const cm_change none[CM_WORDS] = {CM_LOCK, CM_KEEP, CM_KEEP, CM_REFUSE, CM_KEEP};
    static const cm_change in_doubt[CM_WORDS] = {CM_KEEP, CM_APPLY, CM_UNLOCK, CM_KEEP, CM_UNLOCK};
    static const cm_change committed[CM_WORDS] = {CM_KEEP, CM_KEEP, CM_KEEP, CM_KEEP, CM_REMOVE};
    static const cm_change refused[CM_WORDS] = {CM_KEEP, CM_KEEP, CM_KEEP, CM_KEEP, CM_REMOVE};

    switch (state) {
    case CM_IN_DOUBT:
        return in_doubt[word];
    case CM_COMMITTED:
        return committed[word];
    case CM_REFUSED:
        return refused[word];
    case CM_NONE:
        break;
    }
    return none[word];
}

/* --- the record --- */

void cm_record_pack(cairn_pack *pack, const cm_record *record)
{
    cairn_pack_u8(pack, CM_IN_DOUBT);
    cairn_pack_text(pack, record->origin, record->origin_bytes);
    cairn_pack_u32(pack, record->count);
    for (uint32_t i = 0; i < record->count; i++) {
        const cm_key *k = &record->keys[i];

        cairn_pack_text(pack, k->lock, k->lock_bytes);
        cairn_pack_u8(pack, (uint8_t)k->write);
        cairn_pack_text(pack, k->value, k->write == TB_PUT ? k->bytes : 0);
    }
}

static bool is_lock(const char *name, size_t bytes)
{
    size_t prefix = sizeof CM_LOCKS - 1;

    return name != NULL && bytes > prefix && memcmp(name, CM_LOCKS, prefix) == 0;
}

bool cm_record_read(const void *value, size_t bytes, cm_record *out)
{
    cairn_unpack from = {.data = value, .bytes = bytes};
    uint8_t state = cairn_unpack_u8(&from);

    memset(out, 0, sizeof *out);
    out->state = (cm_state)state;
    if (state == CM_COMMITTED || state == CM_REFUSED) {
        return bytes == 1;
    }
    out->origin = cairn_unpack_text(&from, &out->origin_bytes);
    out->count = cairn_unpack_u32(&from);
    if (from.bad || state != CM_IN_DOUBT || out->count > CM_KEYS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < out->count; i++) {
        cm_key *k = &out->keys[i];

        k->lock = (const char *)cairn_unpack_text(&from, &k->lock_bytes);
        k->write = (tb_write_kind)cairn_unpack_u8(&from);
        k->value = cairn_unpack_text(&from, &k->bytes);
        if (from.bad || !is_lock(k->lock, k->lock_bytes) ||
            (k->write != 0 && k->write != TB_PUT && k->write != TB_DELETE)) {
            return false;
        }
    }
    return cairn_unpack_left(&from) == 0;
}

/* --- what the table is asked for --- */

static tb_write of_lock(const cm_key *k, tb_write_kind kind)
{
    return (tb_write){.kind = kind, .key = k->lock, .key_bytes = k->lock_bytes};
}

static tb_write of_key(const cm_key *k, tb_write_kind kind)
{
    size_t prefix = sizeof CM_LOCKS - 1;

    return (tb_write){.kind = kind, .key = k->lock + prefix, .key_bytes = k->lock_bytes - prefix};
}

static uint32_t check(const cm_key *k, tb_write *writes)
{
    if (!k->seen) {
        return 0;
    }
    writes[0] = of_key(k, TB_CHECK);
    writes[0].expected = k->version;
    return 1;
}

uint32_t cm_check_writes(const cm_key *keys, uint32_t count, tb_write *writes)
{
    uint32_t used = 0;

    for (uint32_t i = 0; i < count; i++) {
        writes[used++] = of_lock(&keys[i], TB_CHECK); /* it is free: version 0 */
        used += check(&keys[i], writes + used);
    }
    return used;
}

static uint32_t lock(const char *id, const cm_record *record, tb_write *writes)
{
    uint32_t used = 0;

    for (uint32_t i = 0; i < record->count; i++) {
        writes[used] = of_lock(&record->keys[i], TB_CAS); /* it is free: version 0 */
        writes[used].value = id;
        writes[used++].bytes = strlen(id);
        used += check(&record->keys[i], writes + used);
    }
    return used;
}

static uint32_t unlock(const cm_record *record, bool apply, tb_write *writes)
{
    uint32_t used = 0;

    for (uint32_t i = 0; i < record->count; i++) {
        const cm_key *k = &record->keys[i];

        if (apply && k->write != 0) {
            writes[used] = of_key(k, k->write);
            writes[used].value = k->value;
            writes[used++].bytes = k->bytes;
        }
        writes[used++] = of_lock(k, TB_DELETE);
    }
    return used;
}

uint32_t cm_participant_writes(cm_change change, const char *name, tb_version version, const cm_record *record,
                               const cairn_pack *packed, tb_write *writes)
{
    static const uint8_t committed = CM_COMMITTED, refused = CM_REFUSED;
    const char *id = name + sizeof CM_RECORDS - 1;
    tb_write own = {.kind = TB_CAS, .key = name, .key_bytes = strlen(name), .expected = version, .bytes = 1};
    uint32_t used = 0;

    switch (change) {
    case CM_LOCK:
        used = lock(id, record, writes);
        own.expected = (tb_version){0};
        own.value = packed->data;
        own.bytes = packed->bytes;
        break;
    case CM_APPLY:
        used = unlock(record, true, writes);
        own.value = &committed;
        break;
    case CM_REFUSE:
        own.expected = (tb_version){0};
        own.value = &refused;
        break;
    case CM_UNLOCK:
        used = unlock(record, false, writes);
        /* fall through */
    case CM_REMOVE: /* a delete knows no version: the check before it does */
        writes[used++] = (tb_write){.kind = TB_CHECK, .key = name, .key_bytes = strlen(name), .expected = version};
        own = (tb_write){.kind = TB_DELETE, .key = name, .key_bytes = strlen(name)};
        break;
    case CM_KEEP:
        return 0;
    }
    writes[used++] = own;
    return used;
}
