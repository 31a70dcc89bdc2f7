/* Writes of a job's handle, one at a time. */
#include "extras/tables/rank/handle.h"

#include <string.h>

static cairn_status write_one(cairn_table *t, tb_write *write, const char *key)
{
    tb_question question = {.topic = TB_TOPIC_DATA, .request = {.writes = true, .write_count = 1, .write = write}};
    cairn_status status = handle_enter(t);

    status = status == CAIRN_OK ? handle_check_key(t, key, false) : status;
    if (status == CAIRN_OK && write->bytes > TB_VALUE_MAX) {
        status = handle_fail(t, CAIRN_E_INVALID, "table %s: %s: a value has at most %d bytes, not %zu", t->name, key,
                             TB_VALUE_MAX, write->bytes);
    }
    if (status == CAIRN_OK) {
        write->key = key;
        write->key_bytes = strlen(key);
        status = handle_call(t, &question, key);
    }
    return handle_leave(t, status);
}

cairn_status cairn_table_put(cairn_table *t, const char *key, const void *value, size_t bytes)
{
    return write_one(t, &(tb_write){.kind = TB_PUT, .value = value, .bytes = bytes}, key);
}

cairn_status cairn_table_delete(cairn_table *t, const char *key)
{
    return write_one(t, &(tb_write){.kind = TB_DELETE}, key);
}

cairn_status cairn_table_cas(cairn_table *t, const char *key, uint64_t version, uint32_t replica, const void *value,
                             size_t bytes)
{
    tb_write write = {.kind = TB_CAS, .value = value, .bytes = bytes, .expected = {version, replica}};

    return write_one(t, &write, key);
}

cairn_status cairn_table_resolve(cairn_table *t, const char *key, const void *value, size_t bytes)
{
    tb_write write = {
        .kind = TB_PUT, .value = value, .bytes = bytes, .context = t->context.data, .context_bytes = t->context.bytes};

    return write_one(t, &write, key);
}

cairn_status cairn_table_add(cairn_table *t, const char *key, const void *value, size_t bytes)
{
    return write_one(t, &(tb_write){.kind = TB_ADD, .value = value, .bytes = bytes}, key);
}

cairn_status cairn_table_remove(cairn_table *t, const char *key, const void *value, size_t bytes)
{
    return write_one(t, &(tb_write){.kind = TB_REMOVE, .value = value, .bytes = bytes}, key);
}
