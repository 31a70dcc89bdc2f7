/* The table that an ordered log of writes makes. */
#include "extras/tables/replication/common/ordered.h"
#include "extras/tables/replication/common/limits.h"
#include "foundation/base/array.h"

#include <stdlib.h>
#include <string.h>

/* --- writes --- */

static bool has_value(tb_write_kind kind)
{
    return kind == TB_PUT || kind == TB_CAS;
}

static bool has_condition(tb_write_kind kind)
{
    return kind == TB_CAS || kind == TB_CHECK;
}

const char *tb_ordered_refuses(const tb_request *request)
{
    if (request->write_count == 0 || request->write_count > TB_WRITES_MAX) {
        return "a request has 1 to 128 writes";
    }
    for (uint32_t i = 0; i < request->write_count; i++) {
        const tb_write *write = &request->write[i];

        if (write->kind == TB_ADD || write->kind == TB_REMOVE) {
            return "only counters and sets of a --lazy --any table are added to and taken from";
        }
        if (write->key_bytes == 0 || write->key_bytes > TB_KEY_MAX || write->bytes > TB_VALUE_MAX) {
            return "a key has 1 to 1024 bytes, and a value at most 32768";
        }
    }
    return NULL;
}

void tb_ordered_pack(cairn_pack *pack, const tb_request *request)
{
    cairn_pack_u64(pack, request->client);
    cairn_pack_u64(pack, request->sequence);
    cairn_pack_u32(pack, request->write_count);
    for (uint32_t i = 0; i < request->write_count; i++) {
        const tb_write *write = &request->write[i];

        cairn_pack_u8(pack, (uint8_t)write->kind);
        cairn_pack_text(pack, write->key, write->key_bytes);
        if (has_value(write->kind)) {
            cairn_pack_text(pack, write->value, write->bytes);
        }
        if (has_condition(write->kind)) {
            cairn_pack_u64(pack, write->expected.number);
        }
    }
}

static tb_write next_write(cairn_unpack *body)
{
    tb_write write = {.kind = (tb_write_kind)cairn_unpack_u8(body)};

    write.key = (const char *)cairn_unpack_text(body, &write.key_bytes);
    if (has_value(write.kind)) {
        write.value = cairn_unpack_text(body, &write.bytes);
    }
    if (has_condition(write.kind)) {
        write.expected.number = cairn_unpack_u64(body);
    }
    return write;
}

bool tb_ordered_valid(const void *data, size_t bytes)
{
    cairn_unpack body = {.data = data, .bytes = bytes};
    uint32_t count;

    (void)cairn_unpack_u64(&body);
    (void)cairn_unpack_u64(&body);
    count = cairn_unpack_u32(&body);
    for (uint32_t i = 0; i < count && !body.bad; i++) {
        tb_write write = next_write(&body);

        if ((!has_value(write.kind) && !has_condition(write.kind) && write.kind != TB_DELETE) || write.key_bytes == 0) {
            return false;
        }
    }
    return !body.bad && body.at == bytes && count > 0 && count <= TB_WRITES_MAX;
}

/* --- applying --- */

static uint64_t version_of(const tb_ordered *table, const tb_write *write)
{
    const tb_cell *cell = (const tb_cell *)tb_map_find(&table->map, write->key, write->key_bytes);

    return cell == NULL ? 0 : cell->number;
}

static bool is_lock(const char *key, size_t key_bytes)
{
    return key_bytes > sizeof TB_LOCKS - 1 && memcmp(key, TB_LOCKS, sizeof TB_LOCKS - 1) == 0;
}

/* By a transaction that this write is not of: one that is unlocks the key after it. */
static bool is_locked(const tb_ordered *table, const tb_write *write, cairn_unpack rest, uint32_t left)
{
    char name[sizeof TB_LOCKS + TB_KEY_MAX];
    size_t bytes = sizeof TB_LOCKS - 1 + write->key_bytes;

    if (table->locks == 0 || write->kind == TB_CHECK || write->key == NULL || write->key_bytes > TB_KEY_MAX) {
        return false;
    }
    memcpy(name, TB_LOCKS, sizeof TB_LOCKS - 1);
    memcpy(name + sizeof TB_LOCKS - 1, write->key, write->key_bytes);
    if (tb_map_find(&table->map, name, bytes) == NULL) {
        return false;
    }
    for (; left > 0; left--) {
        tb_write other = next_write(&rest);

        if (other.kind == TB_DELETE && other.key_bytes == bytes && memcmp(other.key, name, bytes) == 0) {
            return false;
        }
    }
    return true;
}

static void remove_cell(tb_ordered *table, tb_cell *cell)
{
    table->locks -= is_lock(cell->entry.key, cell->entry.key_bytes);
    free(cell->value);
    tb_map_remove(&table->map, &cell->entry);
}

static bool put(tb_ordered *table, const char *key, size_t key_bytes, const void *value, size_t bytes, uint64_t number)
{
    tb_cell *cell = (tb_cell *)tb_map_make(&table->map, key, key_bytes, sizeof(tb_cell));

    if (cell == NULL) {
        return false;
    }
    table->locks += cell->number == 0 && is_lock(key, key_bytes);
    if (cell->value == NULL || cell->bytes != bytes) {
        if (!CAIRN_RESIZE(cell->value, bytes + 1)) {
            return false;
        }
        cell->bytes = bytes;
    }
    if (bytes > 0) {
        memcpy(cell->value, value, bytes);
    }
    cell->number = number;
    return true;
}

static bool do_write(tb_ordered *table, const tb_write *write)
{
    tb_cell *cell;

    if (has_value(write->kind)) {
        return put(table, write->key, write->key_bytes, write->value, write->bytes, table->number);
    }
    cell = (tb_cell *)tb_map_find(&table->map, write->key, write->key_bytes);
    if (cell != NULL && write->kind == TB_DELETE) {
        remove_cell(table, cell);
    }
    return true;
}

bool tb_ordered_apply(tb_ordered *table, const void *data, size_t bytes, tb_result *result)
{
    cairn_unpack body = {.data = data, .bytes = bytes};
    uint64_t client = cairn_unpack_u64(&body), sequence = cairn_unpack_u64(&body);
    uint32_t count = cairn_unpack_u32(&body);
    size_t begin = body.at;
    const tb_result *before = tb_ordered_result(table, client, sequence);

    table->number++;
    if (before != NULL) {
        *result = *before;
        return true;
    }
    *result = (tb_result){.client = client, .sequence = sequence, .number = table->number, .status = CAIRN_OK};
    for (uint32_t i = 0; i < count; i++) {
        tb_write write = next_write(&body);

        if (has_condition(write.kind) && version_of(table, &write) != write.expected.number) {
            result->status = CAIRN_E_MISMATCH;
        } else if (result->status == CAIRN_OK && is_locked(table, &write, body, count - i - 1)) {
            result->status = CAIRN_E_AGAIN;
        }
    }
    body.at = begin;
    for (uint32_t i = 0; i < count && result->status == CAIRN_OK; i++) {
        tb_write write = next_write(&body);

        if (!do_write(table, &write)) {
            return false;
        }
    }
    return client == 0 || result->status == CAIRN_E_AGAIN || tb_ordered_remember(table, result);
}

/* --- reading --- */

static tb_value value_of(const tb_cell *cell)
{
    return (tb_value){.key = cell->entry.key,
                      .key_bytes = cell->entry.key_bytes,
                      .value = cell->value,
                      .bytes = cell->bytes,
                      .version = {.number = cell->number}};
}

bool tb_ordered_read(const tb_ordered *table, const tb_request *read, tb_answer *answer, const tb_host *host)
{
    size_t found = 0;
    tb_entry **entries;
    tb_value *values;

    if (!read->prefix) {
        const tb_cell *cell = (const tb_cell *)tb_map_find(&table->map, read->key, read->key_bytes);
        tb_value value = cell == NULL ? (tb_value){0} : value_of(cell);

        answer->status = cell == NULL ? CAIRN_E_NOT_FOUND : CAIRN_OK;
        answer->values = &value;
        answer->value_count = cell != NULL;
        host->answer(host->context, read->tag, answer);
        return true;
    }
    entries = tb_map_sorted(&table->map, read->key, read->key_bytes, read->after, read->after_bytes, &found);
    answer->value_count = (uint32_t)(read->limit > 0 && found > read->limit ? read->limit : found);
    answer->more = answer->value_count < found;
    values = calloc(found + 1, sizeof *values);
    if (values == NULL || (entries == NULL && found > 0)) {
        free(values);
        free(entries);
        return false;
    }
    for (uint32_t i = 0; i < answer->value_count; i++) {
        values[i] = value_of((const tb_cell *)entries[i]);
    }
    free(entries);
    answer->values = values;
    host->answer(host->context, read->tag, answer);
    free(values);
    return true;
}

/* --- images --- */

void tb_ordered_save(const tb_ordered *table, cairn_pack *pack)
{
    size_t count = 0;
    tb_entry **entries = tb_map_sorted(&table->map, "", 0, NULL, 0, &count);

    if (entries == NULL && count > 0) {
        pack->failed = true;
        return;
    }
    cairn_pack_u64(pack, table->number);
    cairn_pack_u64(pack, count);
    for (size_t i = 0; i < count; i++) {
        const tb_cell *cell = (const tb_cell *)entries[i];

        cairn_pack_text(pack, cell->entry.key, cell->entry.key_bytes);
        cairn_pack_text(pack, cell->value, cell->bytes);
        cairn_pack_u64(pack, cell->number);
    }
    free(entries);
    cairn_pack_u64(pack, table->result_end - table->result_begin);
    for (uint64_t i = table->result_begin; i < table->result_end; i++) {
        const tb_result *result = &table->results[i & (table->result_room - 1)];

        cairn_pack_u64(pack, result->client);
        cairn_pack_u64(pack, result->sequence);
        cairn_pack_u64(pack, result->number);
        cairn_pack_u8(pack, result->status);
    }
}

cairn_status tb_ordered_load(tb_ordered *table, cairn_unpack *image)
{
    uint64_t count;

    table->number = cairn_unpack_u64(image);
    count = cairn_unpack_u64(image);
    for (uint64_t i = 0; i < count && !image->bad; i++) {
        size_t key_bytes, bytes;
        const char *key = (const char *)cairn_unpack_text(image, &key_bytes);
        const void *value = cairn_unpack_text(image, &bytes);
        uint64_t number = cairn_unpack_u64(image);

        if (image->bad || key_bytes == 0 || number == 0 || number > table->number) {
            return CAIRN_E_CORRUPT;
        }
        if (!put(table, key, key_bytes, value, bytes, number)) {
            return CAIRN_E_NOMEM;
        }
    }
    if (table->map.count != count) {
        return CAIRN_E_CORRUPT;
    }
    count = cairn_unpack_u64(image);
    for (uint64_t i = 0; i < count && !image->bad; i++) {
        tb_result result = {0};

        result.client = cairn_unpack_u64(image);
        result.sequence = cairn_unpack_u64(image);
        result.number = cairn_unpack_u64(image);
        result.status = cairn_unpack_u8(image);
        if (image->bad || result.client == 0 || result.number > table->number) {
            return CAIRN_E_CORRUPT;
        }
        if (!tb_ordered_remember(table, &result)) {
            return CAIRN_E_NOMEM;
        }
    }
    return image->bad || count > TB_REMEMBERED ? CAIRN_E_CORRUPT : CAIRN_OK;
}

uint64_t tb_ordered_digest(const tb_ordered *table)
{
    uint64_t sum = table->map.count;

    for (tb_entry *entry = tb_map_next(&table->map, NULL); entry != NULL; entry = tb_map_next(&table->map, entry)) {
        const tb_cell *cell = (const tb_cell *)entry;

        sum += (entry->hash ^ tb_hash(cell->value, cell->bytes) * 0x9e3779b97f4a7c15U) * 0xbf58476d1ce4e5b9U;
    }
    return sum;
}

void tb_ordered_free(tb_ordered *table)
{
    for (tb_entry *entry = tb_map_next(&table->map, NULL); entry != NULL; entry = tb_map_next(&table->map, entry)) {
        free(((tb_cell *)entry)->value);
    }
    tb_map_free(&table->map);
    free(table->results);
    free(table->buckets);
    *table = (tb_ordered){0};
}
