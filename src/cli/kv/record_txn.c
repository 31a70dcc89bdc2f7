/* cairn kv txn --record: each try to commit is an operation of the history, which reads all its
 * keys at one moment and writes some. What is to be written is recorded before it is asked for,
 * too: so a command that is killed leaves that it may have been done. */
#include "cli/kv/txn.h"

#include <string.h>

static json_t *of_cell(const txn *x, const txn_cell *c)
{
    json_t *entry = json_object();

    (void)json_object_set_new(entry, "table", json_string(x->program.tables[c->table]));
    kv_json_bytes(entry, "key", c->key, strlen(c->key));
    return entry;
}

/* At most so many keys. Of a changed one the old value is gone; its version tells which it was. */
static json_t *reads_of(const txn *x, uint32_t most)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < x->program.cell_count && i < most; i++) {
        const txn_cell *c = &x->program.cells[i];
        json_t *entry = of_cell(x, c);

        if (c->version.number == 0) {
            (void)json_object_set_new(entry, "found", json_false());
        } else {
            kv_json_number(entry, "modified", c->version.number);
            if (c->found != NULL) {
                (void)json_object_set(entry, "list", c->found);
            } else if (c->there && !c->changed) {
                kv_json_bytes(entry, "value", c->value, c->bytes);
            }
        }
        (void)json_array_append_new(list, entry);
    }
    return list;
}

/* The revision that a table got by the transaction; 0: not known, since a stand-in has ended it. */
static uint64_t made_in(const txn *x, uint32_t table)
{
    for (uint32_t i = 0; i < x->parts.count; i++) {
        if (strcmp(x->parts.tables[i].name, x->program.tables[table]) == 0) {
            return x->parts.tables[i].made;
        }
    }
    return 0;
}

/* *known: all of them have a revision. */
static json_t *writes_of(const txn *x, bool *known)
{
    json_t *list = json_array();

    *known = true;
    for (uint32_t i = 0; i < x->program.cell_count; i++) {
        const txn_cell *c = &x->program.cells[i];
        uint64_t made = c->changed ? made_in(x, c->table) : 0;
        json_t *entry = c->changed ? of_cell(x, c) : NULL;

        if (entry == NULL) {
            continue;
        }
        json_t *appended = txn_appended(&x->program, i);

        if (appended != NULL) {
            (void)json_object_set_new(entry, "append", appended);
        } else if (c->there) {
            kv_json_bytes(entry, "value", c->value, c->bytes);
        } else {
            (void)json_object_set_new(entry, "deleted", json_true());
        }
        if (made > 0 && x->parts.count > 1) { /* that of a single table stands in the line */
            kv_json_number(entry, "modified", made);
        }
        *known = *known && made > 0;
        (void)json_array_append_new(list, entry);
    }
    return list;
}

/* Nobody may find these elements, unless a later try appends them. */
static void add_aborted(const txn *x, json_t *line)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < x->program.cell_count; i++) {
        json_t *appended = txn_appended(&x->program, i);

        if (appended != NULL) {
            json_t *entry = of_cell(x, &x->program.cells[i]);

            (void)json_object_set_new(entry, "append", appended);
            (void)json_array_append_new(list, entry);
        }
    }
    if (json_array_size(list) > 0) {
        (void)json_object_set(line, "aborted", list);
    }
    json_decref(list);
}

/* What was not done has only read, each key at a moment of its own. The first one says so. */
static void add_end(const txn *x, json_t *line, bool done)
{
    kv_json_number(line, "end", record_now());
    if (done && x->parts.count == 1 && x->parts.tables[0].made > 0) {
        kv_json_number(line, "revision", x->parts.tables[0].made);
    }
    (void)json_object_set_new(line, "read", reads_of(x, done ? TXN_KEYS_MAX : 1));
    if (!done || x->failed != NULL) {
        add_aborted(x, line);
    }
}

/* The line of this try, when it begins, or has ended. Without anything to write it has none when it
 * begins. What was done, but has no revision, stays open. */
static int record(const txn *x, bool ended)
{
    bool done = ended && x->lead.outcome == CM_COMMIT_ALL, known = false;
    json_t *writes = x->k->record < 0 ? NULL : writes_of(x, &known);
    bool any = json_array_size(writes) > 0;

    if (writes == NULL || (ended ? done && !known : !any)) {
        json_decref(writes);
        return -1;
    }
    json_t *line = kv_record_line(x->k);
    if (ended) {
        add_end(x, line, done);
    }
    if (any && (done || !ended)) {
        (void)json_object_set(line, "write", writes);
    }
    json_decref(writes);
    return kv_record_append(x->k, line);
}

int txn_record_begin(const txn *x)
{
    return record(x, false);
}

/* The line takes the place of the one that the try began with. */
int txn_record_end(const txn *x)
{
    return record(x, true);
}
