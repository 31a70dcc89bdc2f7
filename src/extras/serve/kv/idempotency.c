/* Each Idempotency-Key has a record, for a day, in the store of the job that the request addresses:
 *
 *   {"request": CHECKSUM, "at": MICROSECONDS, "by": ATTEMPT}      in progress
 *   {"request": ..., "at": ..., "by": ..., "done": true}          its update took effect
 *   {"request": CHECKSUM, "status": N, "body": TEXT, ...}         complete
 *
 * The record belongs to a session that is not kept alive, so it expires by itself. The handler's
 * commands carry that session and the same sequence numbers in every attempt, and a job that it
 * starts is named after the record. So a retry can finish what a killed server began, and repeats
 * nothing.
 *
 * A handler that reads before it writes (SERVE_READS_FIRST) would find its own earlier write in a
 * retry. So its write sets "done" in the same transaction. A retry that finds the record without
 * "done" takes it over by changing "by", after which the earlier attempt can no longer write. */
#include "extras/serve/kv/idempotency.h"

#include "extras/serve/http/route.h"
#include "foundation/base/checksum.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <stdio.h>

#define RECORD_PREFIX  CAIRN_SERVE_KEYS "once/"
#define KEY_LENGTH_MAX 200u
#define RECORD_SECONDS 86400.0

/* Sequence numbers in the record's session. The handler's commands are between these two. With
 * SERVE_READS_FIRST each attempt counts from its own "by", so it never gets another one's
 * result. */
#define CLAIM_SEQUENCE  1u
#define RECORD_SEQUENCE 1000000u

typedef struct attempt {
    serve_idempotency shared; /* must be first */
    serve_handler *handle;
    const char *key;
    char checksum[33];
    uint64_t id;                     /* "by"; 0: this attempt has no part in the record */
    char claimed[160], updated[160]; /* the record in progress, and with "done" */
    cairn_compare compares[2];
    cairn_do writes[2], read;
} attempt;

static bool reads_first(const serve_request *r)
{
    return (r->route->flags & SERVE_READS_FIRST) != 0;
}

static void pack_value(cairn_pack *pack, const char *value)
{
    const size_t length = value == NULL ? 0 : strlen(value);

    cairn_pack_u64(pack, length);
    cairn_pack_bytes(pack, value, length);
}

/* Covers the path, the query and the body. Its layout is a stored format: the job, the service and
 * then two other parameters of the path, each empty if it is missing. */
static bool make_checksum(serve_request *r, attempt *a)
{
    cairn_pack pack = {0};
    size_t others = 0;

    cairn_pack_bytes(&pack, r->route->path, strlen(r->route->path) + 1);
    pack_value(&pack, serve_path_parameter(r, "job"));
    pack_value(&pack, serve_path_parameter(r, "service"));
    for (size_t i = 0; i < r->path_count; i++) {
        if (strcmp(r->path[i].name, "job") != 0 && strcmp(r->path[i].name, "service") != 0) {
            pack_value(&pack, r->path[i].value);
            others++;
        }
    }
    for (; others < 2; others++) {
        pack_value(&pack, NULL);
    }
    for (size_t i = 0; i < r->query_count; i++) {
        cairn_pack_bytes(&pack, r->query[i].name, strlen(r->query[i].name) + 1);
        pack_value(&pack, r->query[i].value);
    }
    (void)snprintf(a->checksum, sizeof a->checksum, "%016" PRIx64 "%016" PRIx64,
                   cairn_digest_of(pack.data, pack.bytes).low, cairn_digest_of(r->body.data, r->body.bytes).low);
    return serve_own_pack(r, &pack) != NULL;
}

static bool make_random(serve_request *r, uint64_t *number)
{
    cairn_error error;

    return cairn_random(number, sizeof *number, &error) == CAIRN_OK || serve_fail(r, SERVE_INTERNAL, "%s", error.text);
}

static cairn_do put_record(const attempt *a, const char *text)
{
    return (cairn_do){
        .kind = CAIRN_DO_PUT, .key = a->key, .value = text, .bytes = strlen(text), .lease = a->shared.session};
}

static cairn_compare record_is(const attempt *a, const char *text)
{
    return (cairn_compare){.kind = CAIRN_COMPARE_VALUE, .key = a->key, .value = text, .bytes = strlen(text)};
}

/* Runs the attempt's first comparisons and writes. If a comparison fails, the record is read
 * instead. */
static void transact(serve_request *r, uint64_t sequence, size_t compare_count, size_t write_count,
                     serve_store_callback *callback, void *state)
{
    attempt *a = (attempt *)r->idempotency;
    const cairn_question request = {.op = CAIRN_OP_TXN,
                                    .session = a->shared.session,
                                    .sequence = sequence,
                                    .txn = {a->compares, a->writes, &a->read, compare_count, write_count, 1}};

    a->read = (cairn_do){.kind = CAIRN_DO_GET, .key = a->key};
    serve_submit(r, &request, callback, state);
}

/* ---------------------------------------------------------------- completing a request */

static void ignore_result(serve_request *r, const cairn_response *result, void *state)
{
    (void)r;
    (void)result;
    (void)state;
}

/* A failure that a retry may not have is not recorded. */
static void record_response(serve_request *r)
{
    attempt *a = (attempt *)r->idempotency;
    const serve_response *response = &r->response;

    if (response->status >= 500 || response->status == 429 || (reads_first(r) && a->id == 0)) {
        return;
    }
    json_t *record =
        json_pack("{s:s, s:i, s:s%, s:s*}", "request", a->checksum, "status", (int)response->status, "body",
                  response->data, (size_t)response->bytes, "location", serve_response_header(r, "Location"));
    char *text = json_dumps(record, JSON_COMPACT);

    json_decref(record);
    if (text == NULL || !serve_on_free(r, free, text) || strlen(text) > CAIRN_VALUE_MAX) {
        return;
    }
    a->writes[0] = put_record(a, text);
    if (reads_first(r)) { /* unless another attempt has taken over */
        a->compares[0] = record_is(a, a->shared.updated_at != 0 ? a->updated : a->claimed);
        transact(r, a->id + 2, 1, 1, ignore_result, NULL);
    } else {
        transact(r, RECORD_SEQUENCE, 0, 1, ignore_result, NULL);
    }
}

static void run_handler(serve_request *r, attempt *a)
{
    a->shared.sequence = reads_first(r) ? 0 : CLAIM_SEQUENCE;
    r->response.revision = 0;
    r->before_send = record_response;
    a->handle(r);
}

/* ---------------------------------------------------------------- claiming a request */

/* Writes the record in this attempt's name, if it is still at `revision` (0: if it does not
 * exist). */
static void claim(serve_request *r, attempt *a, uint64_t revision, serve_store_callback *callback)
{
    if (!make_random(r, &a->id)) {
        return;
    }
    a->id = a->id / 2 + RECORD_SEQUENCE + 1;
    const int length =
        snprintf(a->claimed, sizeof a->claimed, "{\"request\":\"%s\",\"at\":%" PRIu64 ",\"by\":\"%016" PRIx64 "\"}",
                 a->checksum, a->shared.claimed_at, a->id);
    (void)snprintf(a->updated, sizeof a->updated, "%.*s,\"done\":true}", length - 1, a->claimed);
    a->compares[0] = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = a->key, .number = revision};
    a->writes[0] = put_record(a, a->claimed);
    transact(r, revision == 0 ? CLAIM_SEQUENCE : a->id, 1, 1, callback, a);
}

static void on_takeover(serve_request *r, const cairn_response *result, void *state)
{
    if (serve_store_ok(r, result) &&
        (result->held || serve_fail(r, SERVE_UNAVAILABLE, "another server is handling this request; retry it"))) {
        run_handler(r, state);
    }
}

/* The key has been used before: repeats the response, or finishes the request. */
static void resume(serve_request *r, attempt *a, const cairn_kv *kv)
{
    json_t *record = json_loadb(kv->value, kv->bytes, 0, NULL);
    const char *checksum = serve_json_get_string(record, "request");
    const char *body = serve_json_get_string(record, "body");
    const char *location = serve_json_get_string(record, "location");
    const unsigned status = (unsigned)json_integer_value(json_object_get(record, "status"));

    a->shared.session = kv->lease;
    a->shared.claimed_at = (uint64_t)json_integer_value(json_object_get(record, "at"));
    a->shared.updated_at = json_is_true(json_object_get(record, "done")) ? kv->modified : 0;
    if (checksum == NULL || strcmp(checksum, a->checksum) != 0) {
        serve_fail(r, SERVE_KEY_REUSED, "this Idempotency-Key was used for a different request");
    } else if (status != 0 && body != NULL) {
        serve_respond(r, status, status < 400 ? SERVE_JSON : SERVE_PROBLEM_JSON, body, strlen(body));
        if (location != NULL) {
            serve_set_header(r, "Location", "%s", location);
        }
    } else if (reads_first(r) && a->shared.updated_at == 0) {
        claim(r, a, kv->modified, on_takeover);
    } else {
        a->id = 0;
        run_handler(r, a);
    }
    json_decref(record);
}

static void on_claim(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_kv *record = result->held ? NULL : serve_found_key(result);

    if (record != NULL) {
        resume(r, state, record);
    } else {
        on_takeover(r, result, state);
    }
}

static void on_session(serve_request *r, const cairn_response *result, void *state)
{
    attempt *a = state;

    if (serve_store_ok(r, result)) {
        a->shared.session = result->number;
        a->shared.claimed_at = cairn_wall_ns() / 1000;
        claim(r, a, 0, on_claim);
    }
}

static void on_record(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_kv *record = serve_found_key(result);
    cairn_question open = {.op = CAIRN_OP_OPEN, .ttl = RECORD_SECONDS};

    if (record != NULL) {
        resume(r, state, record);
    } else if ((result->status == CAIRN_E_NOT_FOUND || serve_store_ok(r, result)) && make_random(r, &open.nonce)) {
        serve_submit(r, &open, on_session, state);
    }
}

void serve_idempotency_begin(serve_request *r, const char *key, serve_handler *handle)
{
    if (key[0] == '\0' || strlen(key) > KEY_LENGTH_MAX) {
        serve_fail(r, SERVE_BAD_REQUEST, "an Idempotency-Key must have 1 to %u characters", KEY_LENGTH_MAX);
        return;
    }
    attempt *a = serve_alloc(r, sizeof *a);

    if (a != NULL && make_checksum(r, a) && (a->key = serve_printf(r, RECORD_PREFIX "%s", key)) != NULL) {
        a->handle = handle;
        r->idempotency = &a->shared;
        serve_read_key(r, a->key, on_record, a);
    }
}

/* ---------------------------------------------------------------- for handlers */

bool serve_idempotent_random(serve_request *r, uint64_t *number)
{
    if (r->idempotency == NULL) {
        return make_random(r, number);
    }
    const uint64_t identity[] = {r->idempotency->session, r->idempotency->claimed_at};

    *number = cairn_digest_of(identity, sizeof identity).low;
    return true;
}

void serve_idempotent_update(serve_request *r, const char *key, uint64_t revision, const char *value,
                             serve_store_callback *callback, void *state)
{
    const bool guarded = r->idempotency != NULL && reads_first(r);
    attempt *a = guarded ? (attempt *)r->idempotency : serve_alloc(r, sizeof *a);

    if (a == NULL) {
        return;
    }
    a->compares[0] = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = key, .number = revision};
    a->writes[0] = (cairn_do){.kind = CAIRN_DO_PUT, .key = key, .value = value, .bytes = strlen(value)};
    if (guarded) {
        a->compares[1] = record_is(a, a->claimed);
        a->writes[1] = put_record(a, a->updated);
        transact(r, a->id + 1, 2, 2, callback, state);
    } else {
        const cairn_txn txn = {.compares = a->compares, .compare_count = 1, .then = a->writes, .then_count = 1};

        serve_submit(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, callback, state);
    }
}

bool serve_idempotent_update_ok(serve_request *r, const cairn_response *result)
{
    attempt *a = (attempt *)r->idempotency;
    const cairn_kv *record = serve_found_key(result);

    if (!serve_store_ok(r, result)) {
        return false;
    }
    if (a == NULL || !reads_first(r)) {
        return true;
    }
    if (result->held) {
        a->shared.updated_at = result->revision;
        return true;
    }
    return (record != NULL && record->bytes == strlen(a->claimed) &&
            memcmp(record->value, a->claimed, record->bytes) == 0) ||
           serve_fail(r, SERVE_UNAVAILABLE, "another server has taken over this request; retry it");
}
