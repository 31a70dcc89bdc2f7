/* The job's keys. A value is somebody's bytes: it is given as application/octet-stream, so that no
 * browser takes it for a page of this server's.
 *
 * The ETag of a value is the revision of its last change, and some digits of its checksum, since
 * another store may have had another value at this revision. */
#include "base/checksum.h"
#include "serve/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TAG_BYTES     64
#define DIGEST_DIGITS 8

/* The key of the path, or of `?key=`, which says any key: "a//b" and "..", too. NULL: it was refused. */
static const char *key_of(serve_request *r)
{
    const serve_text *key = r->name[0].text != NULL ? &r->name[0] : serve_query(r, "key");

    if (key != NULL && r->query_count > 1) {
        serve_refuse(r, "bad-request", NULL, "`key` means this key alone: nothing else of the query belongs to it");
        return NULL;
    }
    if (key == NULL || key->bytes == 0 || key->bytes > CAIRN_KEY_MAX || memchr(key->text, '\0', key->bytes) != NULL) {
        serve_refuse(r, "bad-request", NULL, "a key has 1 to %d bytes, and none of them is NUL", CAIRN_KEY_MAX);
        return NULL;
    }
    return key->text;
}

static bool wants_json(const serve_request *r)
{
    const char *accept = serve_asked(r, "Accept");

    return accept != NULL && strstr(accept, "application/json") != NULL;
}

static void tag_of(char tag[TAG_BYTES], const cairn_kv *kv, bool json)
{
    uint32_t low = (uint32_t)cairn_digest_of(kv->value, kv->bytes).low;
    char digits[SERVE_DIGITS_MAX];
    char *at = stpcpy(tag, serve_digits(digits, kv->modified));

    *at++ = '-';
    for (unsigned shift = 32; shift > 0; shift -= 4) {
        *at++ = "0123456789abcdef"[low >> (shift - 4) & 15];
    }
    memcpy(at, json ? "-json" : "", json ? 6 : 1);
}

/* ---------------------------------------------------------------- one key */

static void got_key(serve_request *r, const cairn_response *response)
{
    bool json = wants_json(r);
    char tag[TAG_BYTES];

    if (response->status == CAIRN_E_NOT_FOUND) {
        serve_refuse(r, "not-found", NULL, "there is no key %.200s", r->question.key);
        return;
    }
    if (response->status != CAIRN_OK || response->kv_count != 1) {
        serve_refused(r, response);
        return;
    }
    const cairn_kv *kv = &response->kvs[0];
    tag_of(tag, kv, json);
    serve_tag(r, tag);
    if (json) {
        serve_json(r, 200, serve_json_kv(kv));
    } else {
        serve_bytes(r, 200, "application/octet-stream", kv->value, kv->bytes);
    }
}

void serve_key_get(serve_request *r)
{
    const char *key = key_of(r);
    const char *level = serve_asked(r, "Cairn-Read");
    const char *token = serve_asked(r, "Cairn-Token");
    bool strong = level == NULL || strcmp(level, "strong") == 0;
    bool session = level != NULL && strcmp(level, "session") == 0;

    if (key == NULL) {
        return;
    }
    r->weak = level != NULL && strcmp(level, "weak") == 0;
    if (!strong && !session && !r->weak) {
        serve_refuse(r, "bad-request", NULL, "Cairn-Read is strong, session or weak");
        return;
    }
    if (session && (token == NULL || !serve_number(token, strlen(token), &r->seen))) {
        serve_refuse(r, "bad-request", NULL, "a session read sends the `Cairn-Token` of an earlier answer");
        return;
    }
    if (strong || !serve_links_known(r, key, got_key)) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = key}, got_key);
    }
}

typedef struct change {
    cairn_compare compare;
    cairn_do then[2];
    cairn_do otherwise;
    size_t compare_count, then_count;
    char digits[DIGEST_DIGITS + 1]; /* of the value that the client knows; "": it says none */
    const char *tags;               /* If-Match, unless that is a single tag of this server */
    serve_after *after;
} change;

/* `"17-0badcafe"`, with "-json" behind it if that is what the client got; "17" is the revision alone. */
static bool read_tag(const char *tag, change *c)
{
    size_t digits = tag[0] == '"' ? strspn(tag + 1, "0123456789") : 0;
    const char *rest = tag + 1 + digits;

    if (!serve_number(tag + 1, digits, &c->compare.number) || c->compare.number == 0) {
        return false;
    }
    if (rest[0] == '-' && strspn(rest + 1, "0123456789abcdef") == DIGEST_DIGITS) {
        memcpy(c->digits, rest + 1, DIGEST_DIGITS);
        rest += 1 + DIGEST_DIGITS;
        rest += strncmp(rest, "-json", 5) == 0 ? 5 : 0;
    }
    return strcmp(rest, "\"") == 0;
}

/* What If-Match and If-None-Match ask for. false: refused. */
static bool precondition(serve_request *r, const char *key, change *c)
{
    const char *match = serve_asked(r, "If-Match");
    const char *none = serve_asked(r, "If-None-Match");

    c->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = key};
    c->compare_count = 1;
    if (none != NULL) {
        if (strcmp(none, "*") != 0 || match != NULL) {
            serve_refuse(r, "bad-request", NULL, "a change takes `If-None-Match: *`, or `If-Match`");
            return false;
        }
    } else if (match != NULL && strcmp(match, "*") == 0) {
        c->compare.sign = 2;
    } else if (match != NULL && !read_tag(match, c)) {
        if (!serve_is_tag_list(match)) {
            serve_refuse(r, "bad-request", NULL, "`If-Match` is a list of ETags, such as \"17-0badcafe\"");
            return false;
        }
        c->tags = match;
    } else if (match == NULL) {
        c->compare_count = 0;
    }
    return true;
}

static void has_changed(serve_request *r, const cairn_response *response)
{
    json_t *more = json_object();

    if (response->kv_count == 1 && response->kvs[0].key != NULL) {
        (void)json_object_set_new(more, "modified", serve_json_number(response->kvs[0].modified));
        serve_refuse(r, "changed", more, "the key was changed at revision %" PRIu64 ": GET it, and decide anew",
                     response->kvs[0].modified);
    } else {
        serve_refuse(r, "changed", more, "there is no such key");
    }
}

static void change_key(serve_request *r, change *c)
{
    cairn_txn txn = {&c->compare, c->then, &c->otherwise, c->compare_count, c->then_count, 1};

    serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, c->after);
}

static bool is_listed(const char *tags, const cairn_kv *kv, bool json)
{
    char tag[TAG_BYTES];
    char quoted[TAG_BYTES + 2];

    tag_of(tag, kv, json);
    (void)snprintf(quoted, sizeof quoted, "\"%s\"", tag);
    return serve_tag_matches(tags, quoted, true);
}

/* Another store may have another value of this revision: the job in production is not always the same. */
static void looked(serve_request *r, const cairn_response *response)
{
    change *c = r->own;
    const cairn_kv *kv = response->status == CAIRN_OK && response->kv_count == 1 ? &response->kvs[0] : NULL;
    char tag[TAG_BYTES];

    if (kv == NULL && response->status != CAIRN_E_NOT_FOUND) {
        serve_refused(r, response);
        return;
    }
    if (c->tags != NULL) {
        if (kv == NULL || !(is_listed(c->tags, kv, false) || is_listed(c->tags, kv, true))) {
            has_changed(r, response);
            return;
        }
        c->compare.number = kv->modified;
    } else if (kv != NULL && kv->modified == c->compare.number) {
        tag_of(tag, kv, false);
        if (strcmp(strchr(tag, '-') + 1, c->digits) != 0) {
            has_changed(r, response);
            return;
        }
    }
    change_key(r, c);
}

/* Change the key, if it is as the client knows it. */
static void ask_change(serve_request *r, change *c, serve_after *after)
{
    c->after = after;
    if (c->digits[0] == '\0' && c->tags == NULL) {
        change_key(r, c);
    } else {
        r->own = c;
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = c->compare.key}, looked);
    }
}

/* {"modified": "17"}: written without jansson, since it is written often. */
static void reply_modified(serve_request *r, unsigned status, uint64_t revision)
{
    char digits[SERVE_DIGITS_MAX];
    char text[SERVE_DIGITS_MAX + 20];
    const char *end = stpcpy(stpcpy(stpcpy(text, "{\"modified\":\""), serve_digits(digits, revision)), "\"}\n");

    serve_bytes(r, status, "application/json", text, (size_t)(end - text));
}

static void put_key(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (!response->held) {
        has_changed(r, response);
    } else {
        bool existed = response->kv_count == 1 && response->kvs[0].key != NULL;
        cairn_kv now = {.value = r->body.data, .bytes = r->body.bytes, .modified = response->revision};
        char tag[TAG_BYTES];

        tag_of(tag, &now, false);
        serve_header_join(r, "ETag", "\"", tag, "\"");
        reply_modified(r, existed ? 200 : 201, response->revision);
    }
}

static bool fits(serve_request *r)
{
    if (r->body.bytes > CAIRN_VALUE_MAX) {
        serve_refuse(r, "too-large", NULL, "a value has at most %d bytes, not %zu", CAIRN_VALUE_MAX, r->body.bytes);
        return false;
    }
    return true;
}

/* Services and repeated POSTs have their keys under serve/. */
bool serve_key_is_own(serve_request *r, const char *key)
{
    static const char *const own[] = {"cairn/", CAIRN_SERVE_KEYS};

    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        if (strncmp(key, own[i], strlen(own[i])) == 0) {
            serve_refuse(r, "conflict", NULL, "keys under %s are Cairn's own", own[i]);
            return true;
        }
    }
    return false;
}

void serve_key_put(serve_request *r)
{
    const char *key = key_of(r);
    change *c = key == NULL || serve_key_is_own(r, key) || !fits(r) ? NULL : serve_room(r, sizeof *c);

    if (c == NULL || !precondition(r, key, c)) {
        return;
    }
    c->then[0] = c->otherwise = (cairn_do){.kind = CAIRN_DO_GET, .key = key};
    c->then[1] = (cairn_do){.kind = CAIRN_DO_PUT, .key = key, .value = r->body.data, .bytes = r->body.bytes};
    c->then_count = 2;
    ask_change(r, c, put_key);
}

static void deleted_key(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (response->held) {
        reply_modified(r, 200, response->revision);
    } else if (response->kv_count == 1 && response->kvs[0].key != NULL) {
        has_changed(r, response);
    } else {
        serve_refuse(r, "not-found", NULL, "there is no such key");
    }
}

void serve_key_delete(serve_request *r)
{
    const char *key = key_of(r);
    change *c = key == NULL || serve_key_is_own(r, key) ? NULL : serve_room(r, sizeof *c);

    if (c == NULL || !precondition(r, key, c)) {
        return;
    }
    if (c->compare_count == 0) {
        c->compare_count = 1;
        c->compare.sign = 2; /* it is there */
    }
    c->then[0] = (cairn_do){.kind = CAIRN_DO_DELETE, .key = key};
    c->otherwise = (cairn_do){.kind = CAIRN_DO_GET, .key = key};
    c->then_count = 1;
    ask_change(r, c, deleted_key);
}

/* ---------------------------------------------------------------- a key without a name */

/* Relative to the list that it was added to. */
static void add_location(serve_request *r, const char *key)
{
    cairn_pack link = {0};

    serve_encode(&link, "keys?key=", key);
    char *text = link.failed ? NULL : serve_room(r, link.bytes + 1);
    if (text != NULL) {
        memcpy(text, link.data, link.bytes);
        serve_header_set(r, "Location", text);
    }
    free(link.data);
}

static void added_key(serve_request *r, const cairn_response *response)
{
    if (response->status == CAIRN_OK && !response->held) {
        serve_refuse(r, "conflict", NULL, "the name that was made is taken: send it again");
        return;
    }
    put_key(r, response);
    if (r->reply.status == 201) {
        add_location(r, r->question.txn.then[1].key);
    }
}

/* The server makes the name: the prefix, and 16 digits that nobody else has. */
void serve_keys_add(serve_request *r)
{
    const serve_text *prefix = serve_query(r, "prefix");
    change *c = serve_room(r, sizeof *c);
    char *key = c == NULL || !fits(r) ? NULL : serve_room(r, CAIRN_KEY_MAX + 1);
    uint64_t name = 0;

    if (key == NULL || (prefix != NULL && serve_key_is_own(r, prefix->text))) {
        return;
    }
    if (!serve_once_number(r, &name) ||
        snprintf(key, CAIRN_KEY_MAX + 1, "%s%016" PRIx64, prefix == NULL ? "" : prefix->text, name) > CAIRN_KEY_MAX) {
        serve_refuse(r, "bad-request", NULL, "the prefix is too long for a key of %d bytes", CAIRN_KEY_MAX);
        return;
    }
    c->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = key};
    c->then[0] = c->otherwise = (cairn_do){.kind = CAIRN_DO_GET, .key = key};
    c->then[1] = (cairn_do){.kind = CAIRN_DO_PUT, .key = key, .value = r->body.data, .bytes = r->body.bytes};
    cairn_txn txn = {&c->compare, c->then, &c->otherwise, 1, 2, 1};
    serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, added_key);
}
