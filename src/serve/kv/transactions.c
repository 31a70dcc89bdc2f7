/* Several keys at once: all that `then` says if all comparisons hold, else what `else` says.
 *
 *   {"if":   [{"key": "a", "modified": "17"}, {"key": "b", "value": "x"}, {"key": "c", "exists": false}],
 *    "then": [{"put": "a", "value": "1"}, {"delete": "b"}, {"get": "c"}],
 *    "else": [{"get": "a"}]} */
#include "serve/parts.h"

#include <stdlib.h>
#include <string.h>

static bool number_in(const json_t *value, uint64_t *number)
{
    if (json_is_integer(value) && json_integer_value(value) >= 0) {
        *number = (uint64_t)json_integer_value(value);
        return true;
    }
    return json_is_string(value) && serve_number(json_string_value(value), json_string_length(value), number);
}

/* false: refused. */
static bool read_compare(serve_request *r, const json_t *from, cairn_compare *to)
{
    const json_t *value = json_object_get(from, "value");
    const json_t *exists = json_object_get(from, "exists");

    to->key = json_string_value(json_object_get(from, "key"));
    if (to->key == NULL || json_object_size(from) != 2) {
        serve_refuse(r, "bad-request", NULL,
                     "a comparison has a `key`, and one of `modified`, `created`, `version`, `value` and `exists`");
        return false;
    }
    if (json_is_string(value)) {
        to->kind = CAIRN_COMPARE_VALUE;
        to->value = json_string_value(value);
        to->bytes = json_string_length(value);
        return true;
    }
    if (json_is_boolean(exists)) {
        to->kind = CAIRN_COMPARE_MODIFIED;
        to->sign = json_is_true(exists) ? 2 : 0;
        return true;
    }
    to->kind = CAIRN_COMPARE_MODIFIED;
    if (number_in(json_object_get(from, "modified"), &to->number)) {
        return true;
    }
    to->kind = CAIRN_COMPARE_CREATED;
    if (number_in(json_object_get(from, "created"), &to->number)) {
        return true;
    }
    to->kind = CAIRN_COMPARE_VERSION;
    if (number_in(json_object_get(from, "version"), &to->number)) {
        return true;
    }
    serve_refuse(r, "bad-request", NULL, "the comparison of key %.200s is of no kind that is known, or no number",
                 to->key);
    return false;
}

static bool read_do(serve_request *r, const json_t *from, cairn_do *to)
{
    static const struct {
        const char *name;
        cairn_do_kind kind;
    } kinds[] = {{"put", CAIRN_DO_PUT},
                 {"delete", CAIRN_DO_DELETE},
                 {"delete-prefix", CAIRN_DO_DELETE_PREFIX},
                 {"get", CAIRN_DO_GET}};
    const json_t *value = json_object_get(from, "value");

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0] && to->key == NULL; i++) {
        to->key = json_string_value(json_object_get(from, kinds[i].name));
        to->kind = kinds[i].kind;
    }
    if (to->key == NULL || json_object_size(from) != 1u + (to->kind == CAIRN_DO_PUT) ||
        (to->kind == CAIRN_DO_PUT && !json_is_string(value))) {
        serve_refuse(r, "bad-request", NULL,
                     "an operation is {\"put\": KEY, \"value\": TEXT}, {\"delete\": KEY}, {\"delete-prefix\": PREFIX} "
                     "or {\"get\": KEY}");
        return false;
    }
    to->value = json_string_value(value);
    to->bytes = value == NULL ? 0 : json_string_length(value);
    return to->kind == CAIRN_DO_GET || !serve_key_is_own(r, to->key);
}

/* An array of the body, as `size` bytes an element. false: refused. */
static bool read_array(serve_request *r, const json_t *body, const char *name, size_t size, void **out, size_t *count)
{
    const json_t *array = json_object_get(body, name);

    *count = json_array_size(array);
    if ((array != NULL && !json_is_array(array)) || *count > CAIRN_TXN_MAX) {
        serve_refuse(r, "bad-request", NULL, "`%s` is an array of at most %d elements", name, CAIRN_TXN_MAX);
        return false;
    }
    *out = serve_room(r, (*count + 1) * size);
    return *out != NULL;
}

static void done(serve_request *r, const cairn_response *response)
{
    json_t *got = json_array();

    json_decref(r->json);
    r->json = NULL;
    if (response->status != CAIRN_OK) {
        json_decref(got);
        serve_refused(r, response);
        return;
    }
    for (size_t i = 0; i < response->kv_count; i++) {
        const cairn_kv *kv = &response->kvs[i];

        (void)json_array_append_new(got, kv->key == NULL ? json_null() : serve_json_kv(kv));
    }
    serve_json(r, 200,
               json_pack("{s:b, s:o, s:o}", "held", (int)response->held, "revision",
                         serve_json_number(response->revision), "got", got));
}

void serve_transact(serve_request *r)
{
    cairn_txn txn = {.compare_count = 0};
    void *compares = NULL;
    void *branches[2] = {NULL, NULL};
    size_t counts[2] = {0, 0};
    static const char *const names[] = {"then", "else"};

    r->json = serve_body(r);
    if (r->json == NULL || !read_array(r, r->json, "if", sizeof(cairn_compare), &compares, &txn.compare_count)) {
        return;
    }
    for (size_t i = 0; i < txn.compare_count; i++) {
        if (!read_compare(r, json_array_get(json_object_get(r->json, "if"), i), (cairn_compare *)compares + i)) {
            return;
        }
    }
    for (size_t b = 0; b < 2; b++) {
        if (!read_array(r, r->json, names[b], sizeof(cairn_do), &branches[b], &counts[b])) {
            return;
        }
        for (size_t i = 0; i < counts[b]; i++) {
            if (!read_do(r, json_array_get(json_object_get(r->json, names[b]), i), (cairn_do *)branches[b] + i)) {
                return;
            }
        }
    }
    txn.compares = compares;
    txn.then = branches[0];
    txn.otherwise = branches[1];
    txn.then_count = counts[0];
    txn.otherwise_count = counts[1];
    serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_SERVED, .txn = txn}, done);
}

/* ---------------------------------------------------------------- all keys with a prefix */

static void replaced(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else {
        serve_json(r, 200, json_pack("{s:o}", "revision", serve_json_number(response->revision)));
    }
}

/* One of the list, as GET gives it: what it says of revisions is of the past. false: refused. */
static bool read_key(serve_request *r, const json_t *from, const char *prefix, cairn_do *to)
{
    const json_t *value = json_object_get(from, "value");

    *to = (cairn_do){.kind = CAIRN_DO_PUT, .key = json_string_value(json_object_get(from, "key"))};
    if (to->key == NULL || !json_is_string(value)) {
        serve_refuse(r, "bad-request", NULL, "each of `keys` is {\"key\": KEY, \"value\": TEXT}");
        return false;
    }
    if (json_object_get(from, "value_encoding") != NULL || json_object_get(from, "key_encoding") != NULL) {
        serve_refuse(r, "bad-request", NULL, "what is no text is set by a PUT of its own: %.200s", to->key);
        return false;
    }
    if (strncmp(to->key, prefix, strlen(prefix)) != 0) {
        serve_refuse(r, "bad-request", NULL, "the key %.200s does not begin with the prefix", to->key);
        return false;
    }
    to->value = json_string_value(value);
    to->bytes = json_string_length(value);
    return !serve_key_is_own(r, to->key);
}

/* {"keys": [{"key": "config/rate", "value": "1M"}]} */
static void replace(serve_request *r, const char *prefix)
{
    const json_t *body = r->json = serve_body(r);
    const json_t *keys = json_object_get(body, "keys");
    size_t count = json_array_size(keys);
    cairn_do *all = body == NULL ? NULL : serve_room(r, (count + 1) * sizeof *all);

    if (all == NULL) {
        return;
    }
    if (!json_is_array(keys) || count >= CAIRN_TXN_MAX) {
        serve_refuse(r, "bad-request", NULL, "`keys` is an array of at most %d", CAIRN_TXN_MAX - 1);
        return;
    }
    if (json_object_get(body, "after") != NULL) { /* the others would go */
        serve_refuse(r, "bad-request", NULL, "this list goes on behind `after`: it is not whole");
        return;
    }
    all[0] = (cairn_do){.kind = CAIRN_DO_DELETE_PREFIX, .key = prefix};
    for (size_t i = 0; i < count; i++) {
        if (!read_key(r, json_array_get(keys, i), prefix, &all[i + 1])) {
            return;
        }
    }
    cairn_txn txn = {.then = all, .then_count = count + 1};
    serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_SERVED, .txn = txn}, replaced);
}

void serve_keys_put(serve_request *r)
{
    const serve_text *prefix = serve_query(r, "prefix");

    if (serve_query(r, "key") != NULL) {
        serve_key_put(r);
    } else if (prefix == NULL) {
        serve_refuse(r, "bad-request", NULL, "say which keys: ?prefix=... (an empty one means all), or ?key=...");
    } else if (serve_list_is_free(r) && !serve_key_is_own(r, prefix->text)) {
        replace(r, prefix->text);
    }
}
