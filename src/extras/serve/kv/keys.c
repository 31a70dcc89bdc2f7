/* Single keys. A value is served as application/octet-stream, so that no browser takes it for a
 * page of this server.
 *
 * The ETag of a value is the revision of its last change and a checksum. The checksum is needed
 * because the job in production can change, and the next one's store has the same revisions. */
#include "extras/serve/http/route.h"
#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/idempotency.h"
#include "extras/serve/kv/links.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"

#include <inttypes.h>
#include <stdio.h>

#define TAG_BYTES 40

/* The key is in the path or in `?key=`. The latter survives clients that normalize "a//b" and
 * "..". */
static const char *requested_key(serve_request *r)
{
    const char *in_path = serve_path_parameter(r, "key");
    const char *key = in_path != NULL ? in_path : serve_query(r, "key");

    if (r->query_count > 1) {
        serve_fail(r, SERVE_BAD_REQUEST, "`key` cannot be combined with other query parameters");
        return NULL;
    }
    if (key == NULL || key[0] == '\0' || strlen(key) > CAIRN_KEY_MAX) {
        serve_fail(r, SERVE_BAD_REQUEST, "a key must have 1 to %d bytes", CAIRN_KEY_MAX);
        return NULL;
    }
    return key;
}

static const char *format_tag(char tag[TAG_BYTES], const cairn_kv *kv, bool json)
{
    (void)snprintf(tag, TAG_BYTES, "%" PRIu64 "-%08" PRIx32 "%s", kv->modified,
                   (uint32_t)cairn_digest_of(kv->value, kv->bytes).low, json ? "-json" : "");
    return tag;
}

/* ---------------------------------------------------------------- reading */

static bool has_read_level(const serve_request *r, const char *level)
{
    const char *given = serve_header(r, "Cairn-Read");

    return strcmp(given == NULL ? "strong" : given, level) == 0;
}

static void respond_value(serve_request *r, const cairn_kv *kv)
{
    const char *accept = serve_header(r, "Accept");
    const bool json = accept != NULL && strstr(accept, SERVE_JSON) != NULL;
    const bool weak = has_read_level(r, "weak");
    char tag[TAG_BYTES];

    if (weak) { /* the response may come from a cache, so it starts no session */
        r->response.revision = 0;
    }
    if (kv == NULL) {
        serve_fail(r, SERVE_NOT_FOUND, "there is no key %.200s", requested_key(r));
        return;
    }
    serve_set_etag(r, format_tag(tag, kv, json));
    if (weak) { /* Vary limits this to clients with the same bearer token */
        serve_set_header(r, "Cache-Control", "public, max-age=%u", r->server->options->max_age);
    }
    if (json) {
        serve_respond_json(r, 200, serve_key_json(kv));
    } else {
        serve_respond(r, 200, SERVE_OCTETS, kv->value, kv->bytes);
    }
}

static void on_value(serve_request *r, const cairn_response *result, void *state)
{
    (void)state;
    if (result->status == CAIRN_E_NOT_FOUND || serve_store_ok(r, result)) {
        respond_value(r, serve_found_key(result));
    }
}

void serve_key_get(serve_request *r)
{
    const char *key = requested_key(r);
    const bool strong = has_read_level(r, "strong");
    const bool session = has_read_level(r, "session");
    uint64_t min_revision = 0;
    serve_mirrored mirrored;

    if (key == NULL) {
        return;
    }
    if (!strong && !session && !has_read_level(r, "weak")) {
        serve_fail(r, SERVE_BAD_REQUEST, "`Cairn-Read` must be strong, session or weak");
    } else if (session && !serve_parse_number(serve_header(r, "Cairn-Token"), &min_revision)) {
        serve_fail(r, SERVE_BAD_REQUEST, "a session read needs the `Cairn-Token` header of an earlier response");
    } else if (strong || !serve_links_read_mirror(r->server, r->dir, key, min_revision, &mirrored)) {
        serve_read_key(r, key, on_value, NULL);
    } else {
        r->response.revision = mirrored.revision;
        respond_value(r, mirrored.kv);
        serve_set_header(r, "Age", "%" PRIu64, (uint64_t)mirrored.age + 1);
    }
}

/* ---------------------------------------------------------------- writing */

/* A transaction on one key. If its comparison fails, it returns the key. */
typedef struct key_write {
    cairn_compare compare;
    cairn_do then[2], otherwise;
    size_t compare_count, then_count;
    serve_store_callback *callback;
} key_write;

static key_write *new_write(serve_request *r, const char *key, serve_store_callback *callback)
{
    key_write *w = key != NULL && serve_key_is_writable(r, key) ? serve_alloc(r, sizeof *w) : NULL;

    if (w != NULL) {
        w->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = key}; /* with 0: it does not exist */
        w->otherwise = (cairn_do){.kind = CAIRN_DO_GET, .key = key};
        w->callback = callback;
    }
    return w;
}

/* A write of the request's body, which returns the previous value too. */
static key_write *new_put(serve_request *r, const char *key, serve_store_callback *callback)
{
    key_write *w = new_write(r, key, callback);

    if (w != NULL && r->body.bytes > CAIRN_VALUE_MAX) {
        serve_fail(r, SERVE_BODY_TOO_LARGE, "the value has %zu bytes; the limit is %d", r->body.bytes, CAIRN_VALUE_MAX);
        return NULL;
    }
    if (w != NULL) {
        w->then[0] = w->otherwise;
        w->then[1] = (cairn_do){.kind = CAIRN_DO_PUT, .key = key, .value = r->body.data, .bytes = r->body.bytes};
        w->then_count = 2;
    }
    return w;
}

static void submit_write(serve_request *r, key_write *w)
{
    const cairn_txn txn = {&w->compare, w->then, &w->otherwise, w->compare_count, w->then_count, 1};

    serve_submit(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, w->callback, w);
}

static void fail_precondition(serve_request *r, const cairn_kv *current)
{
    if (current == NULL) {
        serve_fail(r, SERVE_PRECONDITION_FAILED, "there is no such key");
    } else {
        serve_fail_with(r, SERVE_PRECONDITION_FAILED, "modified", serve_json_number(current->modified),
                        "the key was last modified at revision %" PRIu64 "; GET it for its ETag", current->modified);
    }
}

/* The store cannot compare a checksum. So the key is read, and written if it has not changed
 * since. */
static void on_current_value(serve_request *r, const cairn_response *result, void *state)
{
    const char *tags = serve_header(r, "If-Match");
    const cairn_kv *kv = serve_found_key(result);
    key_write *w = state;
    char tag[TAG_BYTES];

    if (result->status != CAIRN_E_NOT_FOUND && !serve_store_ok(r, result)) {
        return;
    }
    if (kv != NULL && (serve_etag_matches(tags, format_tag(tag, kv, false), true) ||
                       serve_etag_matches(tags, format_tag(tag, kv, true), true))) {
        w->compare.number = kv->modified;
        submit_write(r, w);
    } else if (kv == NULL && serve_method_is(r, "DELETE")) {
        serve_fail(r, SERVE_NOT_FOUND, "there is no such key");
    } else {
        fail_precondition(r, kv);
    }
}

/* If-Match may have a revision in place of an ETag: "17". */
static bool parse_revision_tag(const char *tag, uint64_t *revision)
{
    return cairn_take_text(&tag, "\"") && cairn_take_u64(&tag, revision) && *revision != 0 && strcmp(tag, "\"") == 0;
}

static void submit_conditional_write(serve_request *r, key_write *w)
{
    const char *match = serve_header(r, "If-Match");
    const char *none_match = serve_header(r, "If-None-Match");

    if (none_match != NULL && (strcmp(none_match, "*") != 0 || match != NULL)) {
        serve_fail(r, SERVE_BAD_REQUEST, "a write accepts either `If-None-Match: *` or `If-Match`");
        return;
    }
    if (match != NULL || none_match != NULL) {
        w->compare_count = 1;
        w->compare.sign = match != NULL && strcmp(match, "*") == 0 ? SERVE_NOT_EQUAL : 0;
    }
    if (match == NULL || strcmp(match, "*") == 0 || parse_revision_tag(match, &w->compare.number)) {
        submit_write(r, w);
    } else if (serve_is_etag_list(match)) {
        serve_read_key(r, w->compare.key, on_current_value, w);
    } else {
        serve_fail(r, SERVE_BAD_REQUEST, "`If-Match` must be a list of ETags in quotes, such as \"17-0badcafe\"");
    }
}

static void respond_modified(serve_request *r, unsigned status, uint64_t revision)
{
    serve_respond_json(r, status, json_pack("{s:o}", "modified", serve_json_number(revision)));
}

static void on_put(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_kv written = {.value = r->body.data, .bytes = r->body.bytes, .modified = result->revision};
    char tag[TAG_BYTES];

    (void)state;
    if (!serve_store_ok(r, result)) {
        return;
    }
    if (result->held) {
        serve_set_header(r, "ETag", "\"%s\"", format_tag(tag, &written, false));
        respond_modified(r, serve_found_key(result) != NULL ? 200 : 201, result->revision);
    } else {
        fail_precondition(r, serve_found_key(result));
    }
}

void serve_key_put(serve_request *r)
{
    key_write *w = new_put(r, requested_key(r), on_put);

    if (w != NULL) {
        submit_conditional_write(r, w);
    }
}

static void on_delete(serve_request *r, const cairn_response *result, void *state)
{
    (void)state;
    if (!serve_store_ok(r, result)) {
        return;
    }
    if (result->held) {
        respond_modified(r, 200, result->revision);
    } else if (serve_found_key(result) != NULL) {
        fail_precondition(r, serve_found_key(result));
    } else {
        serve_fail(r, SERVE_NOT_FOUND, "there is no such key");
    }
}

void serve_key_delete(serve_request *r)
{
    key_write *w = new_write(r, requested_key(r), on_delete);

    if (w != NULL) {
        w->compare.sign = SERVE_NOT_EQUAL; /* to 0: it exists */
        w->compare_count = 1;
        w->then[0] = (cairn_do){.kind = CAIRN_DO_DELETE, .key = w->compare.key};
        w->then_count = 1;
        submit_conditional_write(r, w);
    }
}

static void on_post(serve_request *r, const cairn_response *result, void *state)
{
    const key_write *w = state;
    cairn_pack encoded = {0};

    if (result->status == CAIRN_OK && !result->held) {
        serve_fail(r, SERVE_CONFLICT, "the generated key exists already; send a new request");
        return;
    }
    on_put(r, result, state);
    serve_percent_encode(&encoded, w->compare.key);
    const char *key = serve_own_pack(r, &encoded);
    if (key != NULL && r->response.status == 201) {
        serve_set_header(r, "Location", "keys?key=%s", key);
    }
}

/* The new key is the prefix and 16 random hexadecimal digits. */
void serve_keys_post(serve_request *r)
{
    const char *prefix = serve_query(r, "prefix");
    uint64_t name = 0;

    if (prefix != NULL && strlen(prefix) > CAIRN_KEY_MAX - 16) {
        serve_fail(r, SERVE_BAD_REQUEST, "the prefix is limited to %d bytes", CAIRN_KEY_MAX - 16);
    } else if (serve_idempotent_random(r, &name)) {
        key_write *w = new_put(r, serve_printf(r, "%s%016" PRIx64, prefix == NULL ? "" : prefix, name), on_post);

        if (w != NULL) {
            w->compare_count = 1;
            submit_write(r, w);
        }
    }
}
