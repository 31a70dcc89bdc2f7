/* All keys with a prefix: listing, replacing and deleting them. And the status of the store. */
#include "extras/serve/http/route.h"
#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/store.h"
#include "foundation/base/text.h"

#include <inttypes.h>

static void on_list(serve_request *r, const cairn_response *page, void *next_query)
{
    if (!serve_store_ok(r, page)) {
        return;
    }
    json_t *keys = json_array();
    json_t *next = serve_next_page(r, page, next_query, 0);

    for (size_t i = 0; i < page->kv_count; i++) {
        (void)json_array_append_new(keys, serve_key_json(&page->kvs[i]));
    }
    json_t *list = json_pack("{s:o, s:o}", "revision", serve_json_number(page->revision), "keys", keys);
    if (next != NULL) {
        const char *last = page->kvs[page->kv_count - 1].key;

        serve_json_set_bytes(list, "after", last, strlen(last));
        (void)json_object_set_new(list, "next", next);
    }
    serve_set_page_etag(r, page);
    serve_respond_json(r, 200, list);
}

void serve_keys_get(serve_request *r)
{
    const char *prefix = serve_query(r, "prefix");
    const char *after = serve_query(r, "after");
    const char *limit = serve_query(r, "limit");
    cairn_question request = {.op = CAIRN_OP_READ,
                              .flags = CAIRN_REQUEST_PREFIX,
                              .key = prefix == NULL ? "" : prefix,
                              .value = after,
                              .bytes = after == NULL ? 0 : strlen(after),
                              .number = SERVE_PAGE_KEYS};
    cairn_pack next_query = {0};

    if (serve_query(r, "key") != NULL) {
        serve_key_get(r);
    } else if (limit != NULL && (!serve_parse_number(limit, &request.number) || request.number == 0 ||
                                 request.number > CAIRN_RANGE_MAX)) {
        serve_fail(r, SERVE_BAD_REQUEST, "`limit` must be an integer from 1 to %d", CAIRN_RANGE_MAX);
    } else {
        cairn_pack_printf(&next_query, "?prefix=");
        serve_percent_encode(&next_query, request.key);
        cairn_pack_printf(&next_query, "&limit=%" PRIu64 "&after=", request.number);
        serve_submit(r, &request, on_list, serve_own_pack(r, &next_query));
    }
}

/* Returns `count` + 1 operations, of which the first deletes the request's prefix. That must be
 * given even if it is empty, so that a mistake does not delete all keys. */
static cairn_do *new_prefix_write(serve_request *r, size_t count)
{
    const char *prefix = serve_query(r, "prefix");
    cairn_do *writes = NULL;

    if (prefix == NULL) {
        serve_fail(r, SERVE_BAD_REQUEST, "select keys with ?prefix=... (an empty prefix selects all) or ?key=...");
    } else if (serve_header(r, "If-Match") != NULL || serve_header(r, "If-None-Match") != NULL) {
        serve_fail(r, SERVE_BAD_REQUEST, "preconditions apply to single keys; use a transaction to compare several");
    } else if (serve_key_is_writable(r, prefix) && (writes = serve_alloc(r, (count + 1) * sizeof *writes)) != NULL) {
        writes[0] = (cairn_do){.kind = CAIRN_DO_DELETE_PREFIX, .key = prefix};
    }
    return writes;
}

static void submit_writes(serve_request *r, const cairn_do *writes, size_t count)
{
    const cairn_question request = {
        .op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_SERVED, .txn = {.then = writes, .then_count = count}};

    serve_submit(r, &request, serve_respond_revision, NULL);
}

void serve_keys_delete(serve_request *r)
{
    const cairn_do *writes = NULL;

    if (serve_query(r, "key") != NULL) {
        serve_key_delete(r);
    } else if ((writes = new_prefix_write(r, 0)) != NULL) {
        submit_writes(r, writes, 1);
    }
}

/* An item of a list as GET returns it. Its revisions are ignored. */
static bool parse_item(serve_request *r, const json_t *item, const char *prefix, cairn_do *put)
{
    const char *key = serve_json_get_string(item, "key");
    const char *value = serve_json_get_string(item, "value");

    if (key == NULL || value == NULL) {
        return serve_fail(r, SERVE_BAD_REQUEST, "each item of `keys` must be {\"key\": STRING, \"value\": STRING}");
    }
    if (json_object_get(item, "value_encoding") != NULL || json_object_get(item, "key_encoding") != NULL) {
        return serve_fail(r, SERVE_BAD_REQUEST, "%.200s is binary; write it with a PUT of its own", key);
    }
    if (!cairn_starts_with(key, prefix)) {
        return serve_fail(r, SERVE_BAD_REQUEST, "the key %.200s does not start with the prefix", key);
    }
    *put = (cairn_do){.kind = CAIRN_DO_PUT, .key = key, .value = value, .bytes = strlen(value)};
    return serve_key_is_writable(r, key);
}

static void replace_keys(serve_request *r)
{
    cairn_do *writes = new_prefix_write(r, CAIRN_TXN_MAX - 1);
    const json_t *body = writes == NULL ? NULL : serve_json_body(r);
    const json_t *items = json_object_get(body, "keys");
    const size_t count = json_array_size(items);

    if (body == NULL) {
        return;
    }
    if (!json_is_array(items) || count >= CAIRN_TXN_MAX) {
        serve_fail(r, SERVE_BAD_REQUEST, "`keys` must be an array of at most %d items", CAIRN_TXN_MAX - 1);
        return;
    }
    if (json_object_get(body, "after") != NULL) {
        serve_fail(r, SERVE_BAD_REQUEST, "a list with `after` is only one page; the other keys would be deleted");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (!parse_item(r, json_array_get(items, i), writes[0].key, &writes[i + 1])) {
            return;
        }
    }
    submit_writes(r, writes, count + 1);
}

void serve_keys_put(serve_request *r)
{
    if (serve_query(r, "key") != NULL) {
        serve_key_put(r);
    } else {
        replace_keys(r);
    }
}

static void on_status(serve_request *r, const cairn_response *result, void *state)
{
    (void)state;
    if (serve_store_ok(r, result)) {
        json_t *status = json_object();

        for (size_t i = 0; i < result->kv_count; i++) {
            serve_json_set_bytes(status, result->kvs[i].key, result->kvs[i].value, result->kvs[i].bytes);
        }
        serve_set_header(r, "Cache-Control", "no-store");
        serve_respond_json(r, 200, status);
    }
}

void serve_status_get(serve_request *r)
{
    serve_submit(r, &(cairn_question){.op = CAIRN_OP_STATUS}, on_status, NULL);
}
