/* cairn kv txn --record. An attempt reads all its keys at one moment and writes some. Its writes are
 * also recorded before the commit, so that the history of a killed command allows for them. */
#include "extras/tables/cli/kv/txn.h"

#include "foundation/os/time.h"

json_t *kv_txn_key_json(const cairn_transaction_key *key)
{
    json_t *entry = json_pack("{s:s}", "table", key->table);

    kv_json_text(entry, "key", key->name);
    return entry;
}

json_t *kv_record_txn_reads(const kv *k, const txn_program *p)
{
    const cairn_transaction *t = p->transaction;
    json_t *reads = k->history >= 0 ? json_array() : NULL;

    for (const cairn_transaction_key *key = t->keys; reads != NULL && key < t->keys + t->key_count; key++) {
        json_t *entry = kv_txn_key_json(key);

        if (!key->exists) {
            kv_json_bool(entry, "found", false);
        } else {
            kv_json_number(entry, "modified", key->version.number);
            if (json_object_set_new(entry, "list", txn_list_of(key)) != 0) {
                cairn_json_bytes(entry, "value", key->value, key->bytes);
            }
        }
        (void)json_array_append_new(reads, entry);
    }
    return reads;
}

/* Returns the key with the elements that the steps append to it. NULL: there are none, or the steps
 * change it in other ways too. */
static json_t *appends_to(const txn_program *p, const cairn_transaction_key *key)
{
    json_t *elements = json_array();
    json_t *entry = NULL;
    bool only_appends = true;

    for (const txn_step *s = p->steps; s < p->steps + p->count; s++) {
        if (s->key == key && s->verb == TXN_APPEND) {
            (void)json_array_append_new(elements, json_string(s->operand));
        } else if (s->key == key && s->verb != TXN_GET && s->verb != TXN_IF) {
            only_appends = false;
        }
    }
    if (only_appends && json_array_size(elements) > 0) {
        entry = kv_txn_key_json(key);
        (void)json_object_set(entry, "append", elements);
    }
    json_decref(elements);
    return entry;
}

static json_t *write_json(const txn_program *p, const cairn_transaction_key *key)
{
    json_t *entry = appends_to(p, key);

    if (entry == NULL) {
        entry = kv_txn_key_json(key);
        if (key->exists) {
            cairn_json_bytes(entry, "value", key->value, key->bytes);
        } else {
            kv_json_bool(entry, "deleted", true);
        }
    }
    if (key->revision > 0 && p->transaction->table_count > 1) { /* that of a single table is in the line */
        kv_json_number(entry, "modified", key->revision);
    }
    return entry;
}

/* Adds "write", or "aborted": elements that no reader may find unless a later attempt appends them.
 * Returns false, and adds nothing, if the list would be empty. */
static bool add_writes(const txn_program *p, json_t *line, bool aborted)
{
    const cairn_transaction *t = p->transaction;
    json_t *list = json_array();

    for (const cairn_transaction_key *key = t->keys; key < t->keys + t->key_count; key++) {
        (void)json_array_append_new(list, aborted ? appends_to(p, key) : key->changed ? write_json(p, key) : NULL);
    }
    const bool any = json_array_size(list) > 0;

    if (any) {
        (void)json_object_set(line, aborted ? "aborted" : "write", list);
    }
    json_decref(list);
    return any;
}

int kv_record_txn_begin(const kv *k, const txn_program *p)
{
    if (k->history < 0) {
        return CAIRN_EXIT_OK;
    }
    json_t *line = kv_record_line(k);

    if (add_writes(p, line, false)) {
        return kv_record_append(k, line);
    }
    json_decref(line);
    return CAIRN_EXIT_OK;
}

/* This line replaces the one with which the attempt began. */
int kv_record_txn_end(const kv *k, const txn_program *p, json_t *reads)
{
    const cairn_transaction *t = p->transaction;

    if (k->history < 0) {
        return CAIRN_EXIT_OK;
    }
    for (uint32_t i = 0; i < t->key_count; i++) {
        if (t->committed && t->keys[i].changed && t->keys[i].revision == 0) {
            return CAIRN_EXIT_OK; /* without all revisions the operation stays open */
        }
        if (t->keys[i].changed) { /* the version identifies the old value */
            (void)json_object_del(json_array_get(reads, i), "value");
            (void)json_object_del(json_array_get(reads, i), "value_encoding");
        }
    }
    while (!t->committed && json_array_size(reads) > 1) { /* each key was read at a moment of its own */
        (void)json_array_remove(reads, json_array_size(reads) - 1);
    }
    json_t *line = kv_record_line(k);

    kv_json_number(line, "end", cairn_monotonic_ns());
    if (t->committed && t->table_count == 1 && t->keys[0].revision > 0) {
        kv_json_number(line, "revision", t->keys[0].revision);
    }
    (void)json_object_set(line, "read", reads);
    (void)add_writes(p, line, !t->committed || p->failed != NULL);
    return kv_record_append(k, line);
}
