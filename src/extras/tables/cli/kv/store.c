/* cairn kv get, list, put, cas, del, watch, leader and status, on the job's store. */
#include "extras/tables/cli/kv/kv.h"

#include "foundation/os/file.h"

#include <errno.h>
#include <math.h>
#include <unistd.h>

#define WRITE_TTL_SECONDS 10.0 /* of the session of one write */

static json_t *key_json(const char *key)
{
    json_t *object = json_object();

    kv_json_text(object, "key", key);
    return object;
}

static json_t *entry_json(const cairn_kv *entry)
{
    json_t *object = key_json(entry->key);

    cairn_json_bytes(object, "value", entry->value, entry->bytes);
    kv_json_number(object, "created", entry->created);
    kv_json_number(object, "modified", entry->modified);
    kv_json_number(object, "version", entry->version);
    kv_json_number(object, "lease", entry->lease);
    return object;
}

static void print_value(const kv *k, const cairn_kv *entry)
{
    if (k->options.revision) {
        printf("%" PRIu64 "\t", entry->modified);
    }
    kv_print_bytes(entry->value, entry->bytes);
    (void)putchar('\n');
}

/* --- Reading --- */

/* absence: the message if there is no such key. */
static int get_key(kv *k, const char *key, const char *absence)
{
    cairn_response response;

    (void)kv_record_begin(k, NULL);
    if (cairn_client_get(&k->client, key, &response, &k->error) != CAIRN_OK) {
        return kv_fail(k, key);
    }
    const bool found = response.kv_count > 0;
    const int code = kv_record_end(k, key, NULL, &response);

    if (code != CAIRN_EXIT_OK) {
        return code;
    }
    if (k->options.json) {
        json_t *object = found ? entry_json(&response.kvs[0]) : key_json(key);

        kv_json_bool(object, "found", found);
        kv_json_number(object, "revision", response.revision);
        return kv_print_json(object, found ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE);
    }
    if (!found) {
        return kv_report(CAIRN_EXIT_FAILURE, "%s: %s", k->options.operands[0], absence);
    }
    print_value(k, &response.kvs[0]);
    return kv_flush(CAIRN_EXIT_OK);
}

static int list_keys(kv *k, const char *prefix, int code_if_none)
{
    cairn_scan scan = {.prefix = prefix, .limit = k->options.limit};
    int code = CAIRN_EXIT_OK;

    while (code == CAIRN_EXIT_OK && !scan.done) {
        cairn_response page;

        if (cairn_client_scan(&k->client, &scan, &page, &k->error) != CAIRN_OK) {
            return kv_fail(k, prefix);
        }
        for (size_t i = 0; i < page.kv_count && code == CAIRN_EXIT_OK; i++) {
            if (k->options.json) {
                code = kv_print_json(entry_json(&page.kvs[i]), code);
            } else {
                printf("%s\t", page.kvs[i].key);
                print_value(k, &page.kvs[i]);
            }
        }
        code = code == CAIRN_EXIT_OK ? kv_flush(code) : code;
    }
    if (code == CAIRN_EXIT_OK && scan.more) {
        return kv_report(code, "there are further keys beyond --limit %" PRIu64, scan.limit);
    }
    return code == CAIRN_EXIT_OK && scan.count == 0 ? code_if_none : code;
}

int kv_get(kv *k)
{
    const char *key = k->options.operands[0];

    return k->options.prefix ? list_keys(k, key, CAIRN_EXIT_FAILURE) : get_key(k, key, "no such key");
}

int kv_list(kv *k)
{
    return list_keys(k, k->options.operand_count > 0 ? k->options.operands[0] : "", CAIRN_EXIT_OK);
}

int kv_leader(kv *k)
{
    char key[sizeof "cairn/election/" + CAIRN_KEY_MAX];

    (void)snprintf(key, sizeof key, "cairn/election/%s", k->options.operands[0]);
    return get_key(k, key, "there is no leader");
}

int kv_status(kv *k)
{
    cairn_response response;

    if (cairn_client_call(&k->client, &(cairn_question){.op = CAIRN_OP_STATUS}, &response, &k->error) != CAIRN_OK) {
        return kv_fail(k, "status");
    }
    json_t *object = k->options.json ? json_object() : NULL;

    for (const cairn_kv *entry = response.kvs; entry < response.kvs + response.kv_count; entry++) {
        if (k->options.json) {
            kv_json_guess(object, entry->key, entry->value, entry->bytes);
        } else {
            printf("%-12s ", entry->key);
            print_value(k, entry);
        }
    }
    return k->options.json ? kv_print_json(object, CAIRN_EXIT_OK) : kv_flush(CAIRN_EXIT_OK);
}

/* --- Watching --- */

static int print_change(const kv *k, const cairn_change *change)
{
    const char *type = change->deleted ? "delete" : "put";

    if (k->options.json) {
        json_t *object = change->deleted ? key_json(change->kv.key) : entry_json(&change->kv);

        kv_json_number(object, "modified", change->kv.modified);
        kv_json_text(object, "type", type);
        return kv_print_json(object, CAIRN_EXIT_OK);
    }
    printf("%" PRIu64 "\t%s\t%s%s", change->kv.modified, type, change->kv.key, change->deleted ? "" : "\t");
    kv_print_bytes(change->kv.value, change->deleted ? 0 : change->kv.bytes);
    (void)putchar('\n');
    return kv_flush(CAIRN_EXIT_OK);
}

int kv_watch(kv *k)
{
    const kv_options *o = &k->options;
    const double deadline = o->has_timeout ? k->client.deadline : INFINITY;
    cairn_question watch = {
        .op = CAIRN_OP_WATCH, .flags = o->prefix ? CAIRN_REQUEST_PREFIX : 0, .key = o->operands[0], .number = o->from};
    int code = cairn_client_watch(&k->client, &watch, &k->error) == CAIRN_OK ? CAIRN_EXIT_OK : kv_fail(k, watch.key);

    for (uint64_t left = o->count == 0 ? UINT64_MAX : o->count; code == CAIRN_EXIT_OK && left > 0;) {
        cairn_response response;
        const cairn_status status = cairn_client_next_changes(&k->client, &watch, deadline, &response, &k->error);

        if (status == CAIRN_E_TIMEOUT) {
            return kv_report(CAIRN_EXIT_AGAIN, "%s: no further change within %g s", watch.key, o->timeout);
        }
        if (status != CAIRN_OK) {
            return kv_fail(k, watch.key);
        }
        for (size_t i = 0; i < response.change_count && left > 0 && code == CAIRN_EXIT_OK; i++, left--) {
            code = print_change(k, &response.changes[i]);
        }
    }
    return code;
}

/* --- Writing --- */

int kv_read_value(const kv *k, const char **value, size_t *bytes)
{
    static char input[CAIRN_VALUE_MAX + 1];
    const char *operand = k->options.operands[1];
    const bool from_input = strcmp(operand, "-") == 0;
    const ssize_t length = from_input ? cairn_read_all(STDIN_FILENO, input, sizeof input) : (ssize_t)strlen(operand);

    *value = from_input ? input : operand;
    *bytes = (size_t)length;
    if (length < 0) {
        return kv_report(CAIRN_EXIT_USAGE, "standard input: %s", strerror(errno));
    }
    return length <= CAIRN_VALUE_MAX
               ? CAIRN_EXIT_OK
               : kv_report(CAIRN_EXIT_USAGE, "the value is longer than %d bytes", CAIRN_VALUE_MAX);
}

/* field: the name of the outcome in JSON. */
static int print_outcome(const kv *k, const char *key, const char *field, const cairn_response *response)
{
    const int code = response->held ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE;
    const uint64_t modified = response->kv_count > 0 && response->kvs[0].key != NULL ? response->kvs[0].modified : 0;

    if (k->options.json) {
        json_t *object = key_json(key);

        kv_json_bool(object, field, response->held);
        if (!response->held) {
            kv_json_number(object, "modified", modified);
        }
        kv_json_number(object, "revision", response->revision);
        return kv_print_json(object, code);
    }
    if (response->held) {
        printf("%" PRIu64 "\n", response->revision);
        return kv_flush(code);
    }
    return modified != 0 ? kv_report(code, "%s: was changed at revision %" PRIu64, key, modified)
                         : kv_report(code, "%s: no such key", key);
}

static int write_key(kv *k, const cairn_txn *txn, const char *field)
{
    const char *key = k->options.operands[0];
    cairn_response response;

    if (cairn_client_open_session(&k->client, WRITE_TTL_SECONDS, &k->error) != CAIRN_OK) {
        return kv_fail(k, key);
    }
    int recorded = kv_record_begin(k, txn);
    if (recorded != CAIRN_EXIT_OK) {
        return recorded;
    }
    if (cairn_client_call(&k->client, &(cairn_question){.op = CAIRN_OP_TXN, .txn = *txn}, &response, &k->error) !=
        CAIRN_OK) {
        return kv_fail(k, key);
    }
    recorded = kv_record_end(k, key, txn, &response);
    const int code = print_outcome(k, key, field, &response); /* even if it cannot be recorded */

    return recorded != CAIRN_EXIT_OK ? recorded : code;
}

/* Also cas. */
int kv_put(kv *k)
{
    const char *key = k->options.operands[0];
    const size_t conditions = k->options.absent || k->options.has_modified ? 1 : 0;
    const cairn_compare unchanged = {.kind = CAIRN_COMPARE_MODIFIED, .key = key, .number = k->options.modified.number};
    const cairn_do get = {.kind = CAIRN_DO_GET, .key = key};
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = key};
    const cairn_txn txn = {.compares = &unchanged,
                           .compare_count = conditions,
                           .then = &put,
                           .then_count = 1,
                           .otherwise = &get,
                           .otherwise_count = conditions};
    const char *value;
    const int code = kv_read_value(k, &value, &put.bytes);

    put.value = value;
    return code == CAIRN_EXIT_OK ? write_key(k, &txn, conditions > 0 ? "held" : "put") : code;
}

int kv_delete(kv *k)
{
    const char *key = k->options.operands[0];
    const cairn_compare exists = {.kind = CAIRN_COMPARE_MODIFIED, .sign = 2, .key = key};
    const cairn_do steps[] = {{.kind = CAIRN_DO_GET, .key = key}, {.kind = CAIRN_DO_DELETE, .key = key}};
    const size_t first = k->history >= 0 ? 0 : 1; /* a history has the deleted value too */
    const cairn_txn txn = {.compares = &exists, .compare_count = 1, .then = &steps[first], .then_count = 2 - first};

    return write_key(k, &txn, "deleted");
}
