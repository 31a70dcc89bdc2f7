/* What was read and written in a table, as a line of a history. A table with a primary has
 * revisions, as the store of a job has. In others each key has versions of its own, which a write
 * is told. */
#include "extras/tables/history/record/record.h"

#include "foundation/base/json.h"
#include "foundation/os/time.h"

#include <string.h>

static json_t *of_key(const record_table *table, const char *key)
{
    json_t *entry = json_object();

    (void)json_object_set_new(entry, "table", json_string(table->name));
    cairn_json_bytes(entry, "key", key, strlen(key));
    return entry;
}

static void add_version(const record_table *table, json_t *entry, tb_version version)
{
    (void)json_object_set_new(entry, "modified", json_integer((json_int_t)version.number));
    if (!table->revisions) {
        (void)json_object_set_new(entry, "replica", json_integer((json_int_t)version.replica));
    }
}

static void add_siblings(const record_table *table, json_t *line)
{
    if (table->siblings) {
        (void)json_object_set_new(line, "siblings", json_true());
    }
}

static json_t *written(const record_table *table, const tb_write *write, const tb_version *version)
{
    json_t *entry = of_key(table, write->key);

    if (write->kind == TB_DELETE) {
        (void)json_object_set_new(entry, "deleted", json_true());
    } else {
        cairn_json_bytes(entry, "value", write->value, write->bytes);
    }
    if (version != NULL && !table->revisions) {
        add_version(table, entry, *version);
    }
    return json_pack("[o]", entry);
}

/* Values that were written at the same time have an entry each. */
static json_t *found(const record_table *table, const char *key, const tb_answer *answer)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < answer->value_count; i++) {
        json_t *entry = of_key(table, key);

        add_version(table, entry, answer->values[i].version);
        cairn_json_bytes(entry, "value", answer->values[i].value, answer->values[i].bytes);
        (void)json_array_append_new(list, entry);
    }
    if (answer->value_count == 0) {
        json_t *entry = of_key(table, key);

        (void)json_object_set_new(entry, "found", json_false());
        (void)json_array_append_new(list, entry);
    }
    return list;
}

/* What a comparison that held says of the key. */
static json_t *compared(const record_table *table, const tb_write *write)
{
    const tb_value there = {.version = write->expected};
    json_t *list = found(table, write->key, &(tb_answer){.values = &there, .value_count = write->expected.number > 0});

    (void)json_object_del(json_array_get(list, 0), "value"); /* it was not looked at */
    return list;
}

bool record_table_of(record_table *table, const char *name, const tb_record *record)
{
    *table = (record_table){.name = name,
                            .revisions = record->mode == TB_PRIMARY_EAGER || record->mode == TB_PRIMARY_LAZY,
                            .siblings = record->mode == TB_ANY_LAZY && record->merge == TB_SIBLINGS};
    return record->mode != TB_ANY_LAZY || (record->merge != TB_COUNTER && record->merge != TB_SET);
}

json_t *record_table_begun(json_t *line, const record_table *table, const tb_write *write)
{
    add_siblings(table, line);
    (void)json_object_set_new(line, "write", written(table, write, NULL));
    return line;
}

/* What a failed comparison found is not told, nor what an old write had made. */
bool record_table_tells(const record_table *table, const tb_write *write, const tb_answer *answer)
{
    if (answer->status == CAIRN_E_NOT_FOUND) { /* with a text it is about the table itself */
        return answer->text == NULL || answer->text[0] == '\0';
    }
    return answer->status == CAIRN_OK && (write == NULL || answer->value_count > 0 || table->revisions);
}

json_t *record_table_ended(json_t *line, const record_table *table, const char *key, const tb_write *write,
                           const tb_answer *answer)
{
    const tb_version *made = answer->value_count > 0 ? &answer->values[0].version : NULL;

    add_siblings(table, line);
    (void)json_object_set_new(line, "end", json_integer((json_int_t)cairn_monotonic_ns()));
    if (table->revisions) {
        (void)json_object_set_new(
            line, "revision",
            json_integer((json_int_t)(write != NULL && made != NULL ? made->number : answer->token.seen[0])));
    }
    if (write == NULL || answer->status == CAIRN_E_NOT_FOUND) { /* a delete that has found nothing */
        (void)json_object_set_new(line, "read", found(table, key, answer));
    } else {
        (void)json_object_set_new(line, "write", written(table, write, made));
        if (write->kind == TB_CAS) {
            (void)json_object_set_new(line, "read", compared(table, write));
        }
    }
    return line;
}
