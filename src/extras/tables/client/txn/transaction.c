#include "extras/tables/client/txn/transaction.h"

#include "extras/tables/client/txn/coordinator.h"
#include "extras/tables/client/txn/recovery.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <stdio.h>

#define LOCK_PREFIX_BYTES (sizeof CM_LOCKS - 1)

_Static_assert(CAIRN_TRANSACTION_KEYS_MAX <= CAIRN_CLIENT_SLOTS, "all keys are read at once");

cairn_transaction *cairn_transaction_new(cairn_client *client, txn_protocol protocol)
{
    cairn_transaction *t = calloc(1, sizeof *t);

    if (t != NULL) {
        t->group.client = client;
        t->group.origin.protocol = protocol;
    }
    return t;
}

void cairn_transaction_drop_keys(cairn_transaction *t)
{
    for (uint32_t i = 0; i < t->key_count; i++) {
        free(t->keys[i].lock);
        free(t->keys[i].value);
    }
    txn_group_clear(&t->group);
    t->key_count = t->table_count = t->checked_tables = 0;
}

void cairn_transaction_free(cairn_transaction *t)
{
    if (t == NULL) {
        return;
    }
    cairn_transaction_drop_keys(t);
    txn_log_close(t->log);
    free(t);
}

/* --- Keys --- */

/* Returns the transaction's own copy of the name, by which its keys are compared; NULL: too many. */
static const char *add_table(cairn_transaction *t, const char *table)
{
    for (uint32_t i = 0; i < t->table_count; i++) {
        if (strcmp(t->tables[i], table) == 0) {
            return t->tables[i];
        }
    }
    return t->table_count < CM_PARTICIPANTS_MAX ? strcpy(t->tables[t->table_count++], table) : NULL;
}

cairn_status cairn_transaction_add_own_key(cairn_transaction *t, const char *table, const char *name, size_t name_bytes,
                                           cairn_transaction_key **key, cairn_error *error)
{
    uint32_t in_table = 0;

    if (!tb_name_is_good(table) || name_bytes == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "a key is TABLE/KEY");
    }
    if (name_bytes > TB_KEY_MAX - LOCK_PREFIX_BYTES) {
        return cairn_fail(error, CAIRN_E_INVALID, "in a transaction a key has at most %zu bytes",
                          TB_KEY_MAX - LOCK_PREFIX_BYTES);
    }
    table = add_table(t, table);
    for (*key = t->keys; *key < t->keys + t->key_count; ++*key) {
        if ((*key)->table == table && strlen((*key)->name) == name_bytes &&
            memcmp((*key)->name, name, name_bytes) == 0) {
            return CAIRN_OK;
        }
        in_table += (*key)->table == table;
    }
    if (table == NULL || in_table == CM_KEYS_MAX || t->key_count == CAIRN_TRANSACTION_KEYS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "a transaction has at most %d tables, at most %d keys of a table, and %d keys in all",
                          CM_PARTICIPANTS_MAX, CM_KEYS_MAX, CAIRN_TRANSACTION_KEYS_MAX);
    }
    char *lock = malloc(sizeof CM_LOCKS + name_bytes);
    if (lock == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    (void)snprintf(lock, sizeof CM_LOCKS + name_bytes, CM_LOCKS "%.*s", (int)name_bytes, name);
    t->keys[t->key_count++] = (cairn_transaction_key){.table = table, .name = lock + LOCK_PREFIX_BYTES, .lock = lock};
    return CAIRN_OK;
}

cairn_status cairn_transaction_add_key(cairn_transaction *t, const char *table, const char *name, size_t name_bytes,
                                       cairn_transaction_key **key, cairn_error *error)
{
    if (name_bytes >= strlen("cairn/") && memcmp(name, "cairn/", strlen("cairn/")) == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "keys under cairn/ are Cairn's own");
    }
    return cairn_transaction_add_own_key(t, table, name, name_bytes, key, error);
}

void cairn_transaction_drop_changes(cairn_transaction *t)
{
    for (uint32_t i = 0; i < t->key_count; i++) {
        t->keys[i].changed = false;
    }
}

cairn_status cairn_transaction_set(cairn_transaction_key *key, const char *value, size_t bytes, cairn_error *error)
{
    char *copy = value == NULL ? NULL : malloc(bytes + 1);

    if (copy != NULL) {
        memcpy(copy, value, bytes);
        copy[bytes] = '\0';
    } else if (value != NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    free(key->value);
    key->value = copy;
    key->bytes = copy == NULL ? 0 : bytes;
    key->changed = key->changed || key->exists || copy != NULL;
    key->exists = copy != NULL;
    return CAIRN_OK;
}

/* --- Reading --- */

/* Only an eager primary table never loses what it has prepared. */
static cairn_status check_modes(cairn_transaction *t, cairn_error *error)
{
    for (uint32_t i = t->checked_tables; i < t->table_count; t->checked_tables = ++i) {
        tb_record record;
        const cairn_status status = cairn_client_table_describe(t->group.client, t->tables[i], &record, error);

        if (status != CAIRN_OK) {
            return status == CAIRN_E_INVALID ? cairn_wrap(error, status, "table %s", t->tables[i]) : status;
        }
        if (record.mode != TB_PRIMARY_EAGER) {
            return cairn_fail(error, CAIRN_E_INVALID, "table %s is %s; transactions need eager primary tables",
                              t->tables[i], tb_mode_name(record.mode));
        }
    }
    return CAIRN_OK;
}

static cairn_status take_value(cairn_transaction_key *key, const tb_answer *result, cairn_error *error)
{
    const tb_value value = result->status == CAIRN_OK && result->value_count > 0 ? result->values[0] : (tb_value){0};
    const cairn_status status = cairn_client_table_check(result, error);

    if (status != CAIRN_OK) {
        return cairn_wrap(error, status, "table %s", key->table);
    }
    const cairn_status copied = cairn_transaction_set(key, value.value, value.bytes, error);

    key->version = value.version;
    key->changed = false;
    key->revision = 0;
    return copied;
}

static cairn_status read_keys(cairn_transaction *t, uint32_t first, cairn_error *error)
{
    cairn_client *client = t->group.client;
    cairn_status status = check_modes(t, error);

    for (uint32_t i = first; i < t->key_count && status == CAIRN_OK; i++) {
        status = txn_submit_read(client, i, t->keys[i].table, t->keys[i].name, error);
    }
    while (status == CAIRN_OK && client->pending > 0) {
        cairn_reply reply;

        status = cairn_client_table_next(client, client->deadline, &reply, error);
        status = status == CAIRN_OK ? take_value(&t->keys[reply.slot], &reply.table, error) : status;
    }
    cairn_client_cancel_all(client);
    return status;
}

cairn_status cairn_transaction_read(cairn_transaction *t, cairn_error *error)
{
    t->attempts++;
    return read_keys(t, 0, error);
}

cairn_status cairn_transaction_read_last(cairn_transaction *t, cairn_error *error)
{
    return read_keys(t, t->key_count - 1, error);
}

cairn_status cairn_transaction_count_acceptors(cairn_transaction *t, cairn_error *error)
{
    cairn_response response;
    const cairn_status status =
        cairn_client_call(t->group.client, &(cairn_question){.op = CAIRN_OP_STATUS}, &response, error);
    uint32_t spaces = 0; /* 2F of them separate the ranks of 2F + 1 acceptors */

    for (size_t i = 0; status == CAIRN_OK && i < response.kv_count; i++) {
        for (size_t at = 0; strcmp(response.kvs[i].key, "acceptors") == 0 && at < response.kvs[i].bytes; at++) {
            spaces += ((const char *)response.kvs[i].value)[at] == ' ';
        }
    }
    t->tolerated = spaces / 2;
    return status;
}

/* --- Committing --- */

static bool is_written(const cairn_transaction *t, const char *table)
{
    for (uint32_t i = 0; i < t->key_count; i++) {
        if (t->keys[i].table == table && t->keys[i].changed) {
            return true;
        }
    }
    return false;
}

static void add_participant(cairn_transaction *t, const char *table)
{
    txn_origin *origin = &t->group.origin;
    cm_record *record = &t->group.participants[origin->count].record;

    strcpy(origin->tables[origin->count++], table);
    for (const cairn_transaction_key *key = t->keys; key < t->keys + t->key_count; key++) {
        if (key->table == table) {
            const tb_write_kind write = key->exists ? TB_PUT : TB_DELETE;

            record->keys[record->count++] = (cm_key){.lock = key->lock,
                                                     .lock_bytes = strlen(key->lock),
                                                     .seen = true,
                                                     .version = key->version,
                                                     .write = key->changed ? write : (tb_write_kind)0,
                                                     .value = key->value,
                                                     .bytes = key->bytes};
        }
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Writers come first, and in the order of their names. So of two transactions that write to the same
 * tables, the one that locks the first table wins. */
static void add_participants(cairn_transaction *t)
{
    const char *sorted[CM_PARTICIPANTS_MAX];

    txn_group_clear(&t->group);
    for (uint32_t i = 0; i < t->table_count; i++) {
        sorted[i] = t->tables[i];
    }
    qsort(sorted, t->table_count, sizeof *sorted, compare_names);
    for (uint32_t i = 0; i < t->table_count; i++) {
        if (is_written(t, sorted[i])) {
            add_participant(t, sorted[i]);
        }
    }
    t->group.origin.writers = t->group.origin.count;
    for (uint32_t i = 0; i < t->table_count; i++) {
        if (!is_written(t, sorted[i])) {
            add_participant(t, sorted[i]);
        }
    }
}

/* One table needs no protocol, since a request is atomic. A key takes two checks and a write. */
static cairn_status commit_in_one_request(cairn_transaction *t, cairn_error *error)
{
    txn_participant *p = &t->group.participants[0];
    tb_write writes[TB_WRITES_MAX];
    tb_request request = {.writes = true, .write = writes};
    tb_answer result;

    request.write_count = cm_check_writes(p->record.keys, p->record.count, writes);
    for (const cairn_transaction_key *key = t->keys; key < t->keys + t->key_count; key++) {
        if (key->changed) {
            writes[request.write_count++] = (tb_write){.kind = key->exists ? TB_PUT : TB_DELETE,
                                                       .key = key->name,
                                                       .key_bytes = strlen(key->name),
                                                       .value = key->value,
                                                       .bytes = key->bytes};
        }
    }
    t->group.costs = (txn_costs){.delays = 1, .messages = 2, .syncs = 1};
    const cairn_status status = cairn_client_table_access(t->group.client, t->tables[0], &request, &result, error);

    if (status != CAIRN_OK) {
        return cairn_wrap(error, status, "%s",
                          status == CAIRN_E_TIMEOUT ? "it may or may not be committed" : t->tables[0]);
    }
    if (result.status == CAIRN_E_NOT_FOUND) {
        return cairn_client_table_refusal(&result, error);
    }
    t->committed = result.status == CAIRN_OK;
    p->revision = t->committed ? result.token.seen[0] : 0;
    return CAIRN_OK;
}

/* Names the attempt, makes the writers' records, and logs that it begins. `text` gets the origin. */
static cairn_status begin(cairn_transaction *t, char text[TXN_ORIGIN_BYTES], cairn_error *error)
{
    txn_group *g = &t->group;
    char id[TXN_ID_BYTES];
    uint64_t random = 0;
    cairn_status status = cairn_random(&random, sizeof random, error);

    (void)snprintf(id, sizeof id, "%016" PRIx64, random);
    txn_group_set_id(g, id);
    g->origin.began = cairn_wall_ms();
    if (status == CAIRN_OK && g->origin.writers > 0 && t->log == NULL) {
        status = txn_log_open(&t->log, g->client->target, &g->origin.log, error);
    }
    txn_origin_format(&g->origin, text);
    for (uint32_t i = 0; i < g->origin.writers && status == CAIRN_OK; i++) {
        txn_participant *p = &g->participants[i];

        p->record.origin = text;
        p->record.origin_bytes = strlen(text);
        cm_record_pack(&p->packed, &p->record);
        if (!cairn_pack_ok(&p->packed)) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
        } else if (p->packed.bytes > TB_VALUE_MAX) {
            status = cairn_fail(error, CAIRN_E_INVALID, "table %s: the keys and values of one table exceed %d bytes",
                                g->origin.tables[i], TB_VALUE_MAX);
        }
    }
    return status == CAIRN_OK && g->origin.writers > 0 ? txn_log_begin(t->log, g->id, text, error) : status;
}

static cairn_status commit_by_protocol(cairn_transaction *t, cairn_error *error)
{
    char origin[TXN_ORIGIN_BYTES];
    cairn_status status = begin(t, origin, error);
    txn_coordination run = {.group = &t->group, .log = t->log, .tolerated = t->tolerated};

    status = status == CAIRN_OK ? txn_coordinate(&run, error) : status;
    if (t->group.origin.writers > 0 && run.ended) {
        txn_log_end(t->log);
    } else if (t->group.origin.writers > 0) { /* leave the log to recovery; another attempt takes an empty one */
        txn_log_close(t->log);
        t->log = NULL;
    }
    t->committed = run.outcome == CM_COMMIT_ALL;
    t->log_failed = run.log_failed;
    return status; // NOLINT(clang-analyzer-core.StackAddressEscape): each attempt sets the records' origin anew
}

cairn_status cairn_transaction_commit(cairn_transaction *t, cairn_error *error)
{
    add_participants(t);
    t->committed = false;
    t->single_request = t->table_count == 1 && t->key_count <= TB_WRITES_MAX / 3;
    const cairn_status status = t->single_request ? commit_in_one_request(t, error) : commit_by_protocol(t, error);

    for (cairn_transaction_key *key = t->keys; key < t->keys + t->key_count; key++) {
        for (uint32_t i = 0; i < t->table_count; i++) {
            if (strcmp(t->group.origin.tables[i], key->table) == 0) {
                key->revision = t->group.participants[i].revision;
            }
        }
    }
    return status;
}

/* --- Conflicts --- */

/* value->value is NULL if the key cannot be read. */
static cairn_status read_key(cairn_client *client, const char *table, const char *key, tb_value *value,
                             cairn_error *error)
{
    cairn_reply reply;
    cairn_status status = txn_submit_read(client, 0, table, key, error);

    status = status == CAIRN_OK ? cairn_client_table_next(client, client->deadline, &reply, error) : status;
    *value = status == CAIRN_OK && reply.table.value_count > 0 ? reply.table.values[0] : (tb_value){0};
    return status;
}

/* Recovers the transaction that has locked `key`, unless it is `holder`, which it then becomes. */
static cairn_status recover_holder(cairn_client *client, const cairn_transaction_key *key, cairn_txn_in_doubt *holder,
                                   cairn_error *error)
{
    char record_key[sizeof CM_RECORDS + TXN_ID_BYTES];
    cm_record record;
    tb_value value;
    cairn_status status = read_key(client, key->table, key->lock, &value, error);

    if (value.bytes == 0 || (value.bytes == strlen(holder->id) && memcmp(value.value, holder->id, value.bytes) == 0)) {
        return status;
    }
    (void)snprintf(holder->id, sizeof holder->id, "%.*s", (int)value.bytes, (const char *)value.value);
    (void)snprintf(record_key, sizeof record_key, CM_RECORDS "%s", holder->id);
    status = read_key(client, key->table, record_key, &value, error);
    if (value.bytes > 0 && cm_record_read(value.value, value.bytes, &record) && record.state == CM_IN_DOUBT &&
        txn_origin_parse(record.origin, record.origin_bytes, &holder->origin)) {
        status = cairn_txn_recover(client, holder, error);
    }
    return status;
}

cairn_status cairn_transaction_back_off(cairn_transaction *t, cairn_error *error)
{
    cairn_client *client = t->group.client;
    cairn_txn_in_doubt holder = {.id = ""};
    uint64_t random = 0;

    if (t->group.refusal.status != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_INVALID, "nothing was done: %s", t->group.refusal.text);
    }
    for (uint32_t i = 0; i < t->key_count; i++) {
        const cairn_status status = recover_holder(client, &t->keys[i], &holder, error);

        if (status != CAIRN_OK) {
            return status;
        }
    }
    (void)cairn_random(&random, sizeof random, NULL); /* without it the pause is merely not random */
    const double pause = (double)cm_pause(t->attempts, random) * 1e-6;

    if (cairn_monotonic() + pause >= client->deadline) {
        return cairn_fail(error, CAIRN_E_TIMEOUT, "nothing was done within %g s: %s%s", client->timeout,
                          holder.id[0] == '\0' ? "other clients keep changing the same keys"
                                               : "a key is locked by transaction ",
                          holder.id);
    }
    cairn_sleep(pause);
    return CAIRN_OK;
}
