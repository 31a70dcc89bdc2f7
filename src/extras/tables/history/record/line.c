/* A line of a history: who did it and when, and what that was in the store. */
#include "extras/tables/history/record/record.h"

#include "extras/tables/history/record/cut.h"
#include "foundation/base/json.h"
#include "foundation/base/text.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <stdio.h>
#include <string.h>

void record_name_client(record_client *client, pid_t pid, uint64_t handle)
{
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_proc_stat stat; /* with the start time, a reused pid is another client */

    cairn_host_boot_id(client->clock, sizeof client->clock);
    (void)cairn_proc_read_stat(pid, pid, &stat);
    (void)snprintf(client->name, sizeof client->name, "%s/%lld/%llu", cairn_host_name(host), (long long)pid,
                   (unsigned long long)stat.started);
    if (handle != 0) {
        (void)cairn_text_append(client->name, sizeof client->name, "/%llu", (unsigned long long)handle);
    }
}

json_t *record_line(const record_client *client, uint64_t begin)
{
    return json_pack("{s:s, s:i, s:s, s:I}", "client", client->name, "format", HISTORY_FORMAT, "clock", client->clock,
                     "begin", (json_int_t)begin);
}

/* --- the store --- */

static json_t *of_key(const char *key)
{
    json_t *entry = json_object();

    cairn_json_bytes(entry, "key", key, strlen(key));
    return entry;
}

/* What was found of a key; one without a value is known by its revision only. */
static void add_found(json_t *list, const char *key, const cairn_kv *found)
{
    json_t *entry = of_key(key);

    if (found == NULL || found->modified == 0) {
        (void)json_object_set_new(entry, "found", json_false());
    } else {
        (void)json_object_set_new(entry, "modified", json_integer((json_int_t)found->modified));
        if (found->value != NULL) {
            cairn_json_bytes(entry, "value", found->value, found->bytes);
        }
    }
    (void)json_array_append_new(list, entry);
}

static json_t *writes_of(const cairn_txn *txn)
{
    json_t *list = json_array();

    for (size_t i = 0; i < txn->then_count; i++) {
        const cairn_do *one = &txn->then[i];

        if (one->kind != CAIRN_DO_GET) {
            json_t *entry = of_key(one->key);

            if (one->kind == CAIRN_DO_PUT) {
                cairn_json_bytes(entry, "value", one->value, one->bytes);
            } else {
                (void)json_object_set_new(entry, "deleted", json_true());
            }
            (void)json_array_append_new(list, entry);
        }
    }
    return list;
}

/* By what it got; else by the comparison, which held or not. */
static json_t *reads_of(const cairn_txn *txn, const cairn_response *response)
{
    const cairn_do *dos = response->held ? txn->then : txn->otherwise;
    size_t count = response->held ? txn->then_count : txn->otherwise_count;
    json_t *list = json_array();
    size_t got = 0;

    for (size_t i = 0; i < count; i++) {
        if (dos[i].kind == CAIRN_DO_GET && got < response->kv_count) {
            add_found(list, dos[i].key, &response->kvs[got++]);
        }
    }
    for (size_t i = 0; i < txn->compare_count && got == 0; i++) {
        const cairn_compare *one = &txn->compares[i];
        cairn_kv found = {.modified = one->number};

        /* "It is R" held, or "it is not 0" did not: then the revision is known. */
        if (response->held == (one->sign == 0)) {
            add_found(list, one->key, &found);
        }
    }
    return list;
}

json_t *record_store_begun(json_t *line, const cairn_txn *txn)
{
    (void)json_object_set_new(line, "write", writes_of(txn));
    return line;
}

json_t *record_store_ended(json_t *line, const char *key, const cairn_txn *txn, const cairn_response *response)
{
    uint64_t end = cairn_monotonic_ns();
    json_t *reads = txn != NULL ? reads_of(txn, response) : json_array();

    (void)json_object_set_new(line, "end", json_integer((json_int_t)end));
    (void)json_object_set_new(line, "revision", json_integer((json_int_t)response->revision));
    if (txn == NULL) {
        add_found(reads, key, response->status == CAIRN_OK && response->kv_count > 0 ? &response->kvs[0] : NULL);
    }
    if (json_array_size(reads) > 0) {
        (void)json_object_set(line, "read", reads);
    }
    if (txn != NULL && response->held) {
        (void)json_object_set_new(line, "write", writes_of(txn));
    }
    json_decref(reads);
    return line;
}
