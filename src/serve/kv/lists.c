/* Keys with a prefix: they are listed, and deleted together.
 *
 * The ETag of a list is the revision of the store, and some digits of a checksum of what is in it: another store
 * may have another list at this revision. */
#include "base/checksum.h"
#include "serve/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAGE 1000u /* elements of a list at most, unless a client says otherwise */

void serve_list_tag(char tag[SERVE_LIST_TAG_BYTES], const cairn_response *response)
{
    uint64_t all = 0;

    for (size_t i = 0; i < response->kv_count; i++) {
        const cairn_kv *kv = &response->kvs[i];
        const uint64_t one[] = {all,
                                cairn_digest_of(kv->key, strlen(kv->key)).low,
                                cairn_digest_of(kv->value, kv->bytes).low,
                                kv->created,
                                kv->modified,
                                kv->version,
                                kv->lease};

        all = cairn_digest_of(one, sizeof one).low;
    }
    (void)snprintf(tag, SERVE_LIST_TAG_BYTES, "%" PRIu64 "-%08" PRIx32 "-list", response->revision, (uint32_t)all);
}

void serve_list_ask(serve_request *r, const char *room, serve_after *after)
{
    const serve_text *last = serve_query(r, "after");
    size_t bytes = last == NULL ? 0 : strlen(room) + last->bytes;
    char *key = last == NULL ? NULL : serve_room(r, bytes + 1);

    if (key != NULL) {
        (void)stpcpy(stpcpy(key, room), last->text);
    }
    if (last == NULL || key != NULL) {
        serve_ask(r,
                  &(cairn_question){.op = CAIRN_OP_READ,
                                    .flags = CAIRN_REQUEST_PREFIX,
                                    .key = room,
                                    .value = key,
                                    .bytes = bytes,
                                    .number = PAGE},
                  after);
    }
}

/* Frees. */
static json_t *json_link(cairn_pack *link)
{
    json_t *text = link->failed ? NULL : json_stringn((const char *)link->data, link->bytes);

    free(link->data);
    return text;
}

json_t *serve_list_next(const serve_request *r, const cairn_response *response)
{
    cairn_pack link = {0};

    if (!response->more || response->kv_count == 0) {
        return NULL;
    }
    serve_encode(&link, "?after=", response->kvs[response->kv_count - 1].key + strlen(r->question.key));
    return json_link(&link);
}

/* Where the list of keys goes on, relative to where it is. */
static json_t *json_next(const serve_request *r, const char *last)
{
    char digits[SERVE_DIGITS_MAX];
    cairn_pack link = {0};

    serve_encode(&link, "?prefix=", r->question.key);
    serve_encode(&link, "&limit=", serve_digits(digits, r->question.number));
    serve_encode(&link, "&after=", last);
    return json_link(&link);
}

static void got_list(serve_request *r, const cairn_response *response)
{
    json_t *keys = json_array();
    json_t *list = json_object();
    char tag[SERVE_LIST_TAG_BYTES];

    if (response->status != CAIRN_OK) {
        json_decref(keys);
        json_decref(list);
        serve_refused(r, response);
        return;
    }
    serve_list_tag(tag, response);
    serve_tag(r, tag);
    for (size_t i = 0; i < response->kv_count; i++) {
        (void)json_array_append_new(keys, serve_json_kv(&response->kvs[i]));
    }
    (void)json_object_set_new(list, "revision", serve_json_number(response->revision));
    (void)json_object_set_new(list, "keys", keys);
    if (response->more && response->kv_count > 0) {
        const char *last = response->kvs[response->kv_count - 1].key;

        serve_json_bytes(list, "after", last, strlen(last));
        (void)json_object_set_new(list, "next", json_next(r, last));
    }
    serve_json(r, 200, list);
}

void serve_keys_list(serve_request *r)
{
    const serve_text *prefix = serve_query(r, "prefix");
    const serve_text *after = serve_query(r, "after");
    const serve_text *limit = serve_query(r, "limit");
    cairn_question question = {
        .op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = prefix == NULL ? "" : prefix->text, .number = PAGE};

    if (serve_query(r, "key") != NULL) {
        serve_key_get(r);
        return;
    }
    if (limit != NULL && (!serve_number(limit->text, limit->bytes, &question.number) || question.number == 0 ||
                          question.number > CAIRN_RANGE_MAX)) {
        serve_refuse(r, "bad-request", NULL, "limit is a number from 1 to %d", CAIRN_RANGE_MAX);
        return;
    }
    if (after != NULL) {
        question.value = after->text;
        question.bytes = after->bytes;
    }
    serve_ask(r, &question, got_list);
}

static void deleted_keys(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else {
        serve_json(r, 200, json_pack("{s:o}", "revision", serve_json_number(response->revision)));
    }
}

bool serve_list_is_free(serve_request *r)
{
    if (serve_asked(r, "If-Match") == NULL && serve_asked(r, "If-None-Match") == NULL) {
        return true;
    }
    serve_refuse(r, "bad-request", NULL, "preconditions are for one key; POST transactions compares several");
    return false;
}

/* The prefix must be written, even if it is empty: nobody deletes all by a slip. */
void serve_keys_delete(serve_request *r)
{
    const serve_text *prefix = serve_query(r, "prefix");
    cairn_do *all = NULL;

    if (serve_query(r, "key") != NULL) {
        serve_key_delete(r);
        return;
    }
    if (prefix == NULL) {
        serve_refuse(r, "bad-request", NULL, "say which keys: ?prefix=... (an empty one means all), or ?key=...");
        return;
    }
    if (!serve_list_is_free(r)) {
        return;
    }
    all = serve_key_is_own(r, prefix->text) ? NULL : serve_room(r, sizeof *all);
    if (all != NULL) {
        *all = (cairn_do){.kind = CAIRN_DO_DELETE_PREFIX, .key = prefix->text};
        cairn_txn txn = {.then = all, .then_count = 1};
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_SERVED, .txn = txn}, deleted_keys);
    }
}
