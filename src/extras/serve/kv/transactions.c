/* A transaction runs the operations of `then` if all comparisons hold, and otherwise those of
 * `else`.
 *
 *   {"if":   [{"key": "a", "modified": "17"}, {"key": "b", "value": "x"},
 *             {"key": "c", "exists": false}],
 *    "then": [{"put": "a", "value": "1"}, {"delete": "b"}, {"get": "c"}],
 *    "else": [{"get": "a"}]} */
#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/store.h"
#include "foundation/base/array.h"

typedef bool item_parser(serve_request *r, const json_t *item, void *out);

static bool parse_comparison(serve_request *r, const json_t *item, void *out)
{
    const char *value = serve_json_get_string(item, "value");
    const json_t *exists = json_object_get(item, "exists");
    cairn_compare *compare = out;

    compare->key = serve_json_get_string(item, "key");
    if (compare->key == NULL || json_object_size(item) != 2) {
        return serve_fail(
            r, SERVE_BAD_REQUEST,
            "a comparison must have `key` and one of `modified`, `created`, `version`, `value`, `exists`");
    }
    if (value != NULL) {
        compare->kind = CAIRN_COMPARE_VALUE;
        compare->value = value;
        compare->bytes = strlen(value);
    } else if (json_is_boolean(exists)) {
        compare->kind = CAIRN_COMPARE_MODIFIED;
        compare->sign = json_is_true(exists) ? SERVE_NOT_EQUAL : 0;
    } else if (serve_json_get_number(item, "modified", &compare->number)) {
        compare->kind = CAIRN_COMPARE_MODIFIED;
    } else if (serve_json_get_number(item, "created", &compare->number)) {
        compare->kind = CAIRN_COMPARE_CREATED;
    } else if (serve_json_get_number(item, "version", &compare->number)) {
        compare->kind = CAIRN_COMPARE_VERSION;
    } else {
        return serve_fail(r, SERVE_BAD_REQUEST, "the comparison of key %.200s has an unknown member or a wrong type",
                          compare->key);
    }
    return true;
}

static bool parse_operation(serve_request *r, const json_t *item, void *out)
{
    static const struct {
        const char *name;
        cairn_do_kind kind;
    } kinds[] = {{"put", CAIRN_DO_PUT},
                 {"delete", CAIRN_DO_DELETE},
                 {"delete-prefix", CAIRN_DO_DELETE_PREFIX},
                 {"get", CAIRN_DO_GET}};
    const char *value = serve_json_get_string(item, "value");
    cairn_do *operation = out;

    for (size_t i = 0; i < CAIRN_COUNT_OF(kinds) && operation->key == NULL; i++) {
        operation->key = serve_json_get_string(item, kinds[i].name);
        operation->kind = kinds[i].kind;
    }
    const bool put = operation->kind == CAIRN_DO_PUT;
    if (operation->key == NULL || json_object_size(item) != 1u + put || (put && value == NULL)) {
        return serve_fail(r, SERVE_BAD_REQUEST,
                          "an operation must be {\"put\": KEY, \"value\": STRING}, {\"delete\": KEY}, "
                          "{\"delete-prefix\": PREFIX} or {\"get\": KEY}");
    }
    operation->value = value;
    operation->bytes = value == NULL ? 0 : strlen(value);
    return operation->kind == CAIRN_DO_GET || serve_key_is_writable(r, operation->key);
}

/* Returns the parsed items of an array that may be missing, or NULL. */
static void *parse_array(serve_request *r, const json_t *body, const char *name, item_parser *parse, size_t item_bytes,
                         size_t *count)
{
    const json_t *array = json_object_get(body, name);

    *count = json_array_size(array);
    if ((array != NULL && !json_is_array(array)) || *count > CAIRN_TXN_MAX) {
        serve_fail(r, SERVE_BAD_REQUEST, "`%s` must be an array of at most %d items", name, CAIRN_TXN_MAX);
        return NULL;
    }
    char *items = serve_alloc(r, *count * item_bytes);
    for (size_t i = 0; items != NULL && i < *count; i++) {
        if (!parse(r, json_array_get(array, i), items + i * item_bytes)) {
            return NULL;
        }
    }
    return items;
}

static void on_result(serve_request *r, const cairn_response *result, void *state)
{
    (void)state;
    if (!serve_store_ok(r, result)) {
        return;
    }
    json_t *got = json_array();

    for (size_t i = 0; i < result->kv_count; i++) {
        (void)json_array_append_new(got, result->kvs[i].key == NULL ? json_null() : serve_key_json(&result->kvs[i]));
    }
    serve_respond_json(r, 200,
                       json_pack("{s:b, s:o, s:o}", "held", (int)result->held, "revision",
                                 serve_json_number(result->revision), "got", got));
}

void serve_transactions_post(serve_request *r)
{
    const json_t *body = serve_json_body(r);
    cairn_txn txn = {0};

    if (body != NULL) {
        txn.compares = parse_array(r, body, "if", parse_comparison, sizeof(cairn_compare), &txn.compare_count);
    }
    if (txn.compares != NULL) {
        txn.then = parse_array(r, body, "then", parse_operation, sizeof(cairn_do), &txn.then_count);
    }
    if (txn.then != NULL) {
        txn.otherwise = parse_array(r, body, "else", parse_operation, sizeof(cairn_do), &txn.otherwise_count);
    }
    if (txn.otherwise != NULL) {
        serve_submit(r, &(cairn_question){.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_SERVED, .txn = txn}, on_result,
                     NULL);
    }
}
