/* `Idempotency-Key`: a POST that is sent again is done once, whichever server gets it. The answer is
 * for a day in the store of the job that the request is for.
 *
 *   {"request": CHECKSUM, "at": MICROSECONDS, "by": NUMBER}         it is under way
 *   {"request": ..., "at": ..., "by": ..., "done": true}            a service was changed by it
 *   {"request": CHECKSUM, "status": N, "body": TEXT, ...}           what became of it
 *
 * The keys belong to a session that nobody keeps alive, so they go by themselves. What the request
 * asks of the store bears this session and the same numbers each time, and a job that it starts has
 * its name from it. So whoever gets the request again can finish what a killed server has begun: what
 * was done is not done again.
 *
 * Changes of a service look first, and would find what they have done themselves. So the note says
 * "done" in the same transaction. Who finds it without that takes the request over: the note gets
 * another "by", and the server that had it before can change nothing more. */
#include "base/checksum.h"
#include "serve/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#define ROOM        CAIRN_SERVE_KEYS "once/"
#define KEY_MAX     200u
#define DAY_SECONDS 86400.0

/* Numbers of the session's commands; the request's own are between them. Those of who changes a
 * service begin with the "by" of its note, so that nobody gets an answer that was for another one. */
#define CLAIM 1u
#define KEEP  1000000u

struct serve_once {
    char key[sizeof ROOM + KEY_MAX];
    char request[40];
    uint64_t session, at;
    cairn_compare compare, unchanged[2];
    cairn_do put, get, change[2];
    uint64_t by, done;          /* done: the revision at which a service was changed; 0: not yet */
    char note[160], noted[160]; /* while it is under way, and once it is done */
    void (*resume)(serve_request *r);
    const char *folder; /* of the job that the request is for */
    char *text;
};

/* Of the path, the query and the body; methods that are repeatable by themselves have no key. */
static void checksum(const serve_request *r, char text[40])
{
    cairn_pack pack = {0};
    const serve_text *const names[] = {&r->job, &r->service, &r->name[0], &r->name[1]};

    cairn_pack_bytes(&pack, r->route->path, strlen(r->route->path) + 1);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        cairn_pack_u64(&pack, names[i]->bytes);
        cairn_pack_bytes(&pack, names[i]->text, names[i]->bytes);
    }
    for (unsigned i = 0; i < r->query_count; i++) {
        cairn_pack_bytes(&pack, r->query[i].name, strlen(r->query[i].name) + 1);
        cairn_pack_u64(&pack, r->query[i].value.bytes);
        cairn_pack_bytes(&pack, r->query[i].value.text, r->query[i].value.bytes);
    }
    cairn_digest path = cairn_digest_of(pack.data, pack.bytes);
    cairn_digest body = cairn_digest_of(r->body.data, r->body.bytes);

    free(pack.data);
    (void)snprintf(text, 40, "%016" PRIx64 "%016" PRIx64, path.low, body.low);
}

static void begin(serve_request *r);

static bool changes_service(const serve_request *r)
{
    return strstr(r->route->path, "{service}") != NULL && !serve_route_is_live(r->route);
}

/* false: there are no random numbers, which was refused. */
static bool write_notes(serve_request *r)
{
    struct serve_once *once = r->once;

    if (getrandom(&once->by, sizeof once->by, 0) != (ssize_t)sizeof once->by) {
        serve_refuse(r, "internal", NULL, "there are no random numbers");
        return false;
    }
    once->by = once->by / 2 + KEEP + 1;
    (void)snprintf(once->note, sizeof once->note, "{\"request\":\"%s\",\"at\":%" PRIu64 ",\"by\":\"%016" PRIx64 "\"}",
                   once->request, once->at, once->by);
    (void)snprintf(once->noted, sizeof once->noted, "%.*s,\"done\":true}", (int)strlen(once->note) - 1, once->note);
    return true;
}

static cairn_do put_note(const struct serve_once *once, const char *text)
{
    return (cairn_do){
        .kind = CAIRN_DO_PUT, .key = once->key, .value = text, .bytes = strlen(text), .lease = once->session};
}

static bool says(const cairn_response *response, const char *text)
{
    return response->kv_count == 1 && response->kvs[0].key != NULL && response->kvs[0].bytes == strlen(text) &&
           memcmp(response->kvs[0].value, text, strlen(text)) == 0;
}

static void ask_own(serve_request *r, uint64_t sequence, const cairn_txn *txn, serve_after *after)
{
    r->own_session = true;
    serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .session = r->once->session, .sequence = sequence, .txn = *txn},
              after);
}

static void taken(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (response->held) {
        begin(r);
    } else {
        serve_refuse(r, "no-answer", NULL, "another server is at this request: send it again");
    }
}

/* The request is under way, or its server has ended. */
static void take_over(serve_request *r, const cairn_kv *kv, bool done)
{
    struct serve_once *once = r->once;

    if (done) {
        once->done = kv->modified;
    }
    if (!changes_service(r) || done) {
        begin(r);
    } else if (write_notes(r)) {
        once->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = once->key, .number = kv->modified};
        once->get = (cairn_do){.kind = CAIRN_DO_GET, .key = once->key};
        once->put = put_note(once, once->note);
        ask_own(r, once->by, &(cairn_txn){&once->compare, &once->put, &once->get, 1, 1, 1}, taken);
    }
}

/* The answer of the first time; or go on with the request. */
static void repeat(serve_request *r, const cairn_kv *kv)
{
    json_t *first = json_loadb(kv->value, kv->bytes, 0, NULL);
    const char *request = json_string_value(json_object_get(first, "request"));
    const char *body = json_string_value(json_object_get(first, "body"));
    const char *location = json_string_value(json_object_get(first, "location"));
    json_int_t status = json_integer_value(json_object_get(first, "status"));

    if (request == NULL || strcmp(request, r->once->request) != 0) {
        serve_refuse(r, "other-request", NULL, "this Idempotency-Key was used for another request");
    } else if (status == 0 || body == NULL) {
        r->once->session = kv->lease;
        r->once->at = (uint64_t)json_integer_value(json_object_get(first, "at"));
        take_over(r, kv, json_is_true(json_object_get(first, "done")));
    } else {
        serve_bytes(r, (unsigned)status, status < 400 ? "application/json" : "application/problem+json", body,
                    strlen(body));
        char *kept = location == NULL ? NULL : serve_room(r, strlen(location) + 1);
        if (kept != NULL) {
            (void)strcpy(kept, location);
            serve_header_set(r, "Location", kept);
        }
    }
    json_decref(first);
}

static void kept(serve_request *r, const cairn_response *response)
{
    (void)r;
    (void)response; /* the request was done, whatever became of the note */
}

/* The reply is there: note it, and send it then. What may go well the next time is not noted. */
static void keep(serve_request *r)
{
    struct serve_once *once = r->once;
    bool final = r->reply.status < 500 && r->reply.status != 429;
    json_t *answer = json_pack("{s:s, s:i, s:s%}", "request", once->request, "status", (int)r->reply.status, "body",
                               r->reply.body.data == NULL ? "" : (const char *)r->reply.body.data, r->reply.body.bytes);

    r->resume = once->resume;
    if (!final) {
        json_decref(answer);
        r->resume(r);
        return;
    }
    for (unsigned i = 0; i < r->reply.header_count; i++) {
        if (strcmp(r->headers[i].name, "Location") == 0) {
            (void)json_object_set_new(answer, "location", json_string(r->headers[i].value));
        }
    }
    once->text = json_dumps(answer, JSON_COMPACT);
    json_decref(answer);
    if (once->text == NULL || strlen(once->text) > CAIRN_VALUE_MAX) {
        r->resume(r);
        return;
    }
    once->put = put_note(once, once->text);
    r->folder = once->folder;
    if (changes_service(r)) { /* unless another server has taken the request over */
        const char *now = once->done != 0 ? once->noted : once->note;

        once->compare =
            (cairn_compare){.kind = CAIRN_COMPARE_VALUE, .key = once->key, .value = now, .bytes = strlen(now)};
        ask_own(r, once->by + 2,
                &(cairn_txn){.compares = &once->compare, .compare_count = 1, .then = &once->put, .then_count = 1},
                kept);
    } else {
        ask_own(r, KEEP, &(cairn_txn){.then = &once->put, .then_count = 1}, kept);
    }
    r->submit(r);
}

/* Not in the thread that asks the job: the handler reads folders. */
static void handle_apart(serve_request *r)
{
    r->after = NULL;
    r->submit = serve_links_take;
    r->route->handle(r);
}

/* The claim is made: handle the request, with the session of the claim. */
static void begin(serve_request *r)
{
    r->own_session = false;
    r->once_session = changes_service(r) ? 0 : r->once->session;
    r->once_sequence = CLAIM;
    r->seen = 0;
    r->folder = r->once->folder;
    r->moves = true;
    r->once->resume = r->resume;
    r->resume = keep;
    if (serve_route_reads(r->route)) {
        r->after = kept; /* until then */
        r->todo = handle_apart;
        r->submit = serve_work_take;
    } else {
        r->route->handle(r);
    }
}

static void claimed(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else if (!response->held) {
        repeat(r, &response->kvs[0]);
    } else {
        begin(r);
    }
}

static void opened(serve_request *r, const cairn_response *response)
{
    struct serve_once *once = r->once;
    struct timespec now;

    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
        return;
    }
    (void)clock_gettime(CLOCK_REALTIME, &now);
    once->session = response->number;
    once->at = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
    if (write_notes(r)) {
        once->compare = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = once->key};
        once->get = (cairn_do){.kind = CAIRN_DO_GET, .key = once->key};
        once->put = put_note(once, once->note);
        cairn_txn txn = {&once->compare, &once->put, &once->get, 1, 1, 1};
        ask_own(r, CLAIM, &txn, claimed);
    }
}

static void looked(serve_request *r, const cairn_response *response)
{
    cairn_question question = {.op = CAIRN_OP_OPEN, .ttl = DAY_SECONDS};

    if (response->status == CAIRN_OK && response->kv_count == 1) {
        repeat(r, &response->kvs[0]);
    } else if (response->status != CAIRN_E_NOT_FOUND) {
        serve_refused(r, response);
    } else if (getrandom(&question.nonce, sizeof question.nonce, 0) != (ssize_t)sizeof question.nonce) {
        serve_refuse(r, "internal", NULL, "there are no random numbers");
    } else {
        serve_ask(r, &question, opened);
    }
}

static void begin_once(serve_request *r, const char *key)
{
    r->once = serve_room(r, sizeof *r->once);
    if (r->once == NULL) {
        return;
    }
    if (key[0] == '\0' || strlen(key) > KEY_MAX) {
        serve_refuse(r, "bad-request", NULL, "an Idempotency-Key has 1 to %u characters", KEY_MAX);
        return;
    }
    (void)snprintf(r->once->key, sizeof r->once->key, ROOM "%s", key);
    checksum(r, r->once->request);
    r->once->folder = r->folder;
    serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = r->once->key}, looked);
}

void serve_once_or_more(serve_request *r)
{
    const char *key = strcmp(r->method, "POST") == 0 ? serve_asked(r, "Idempotency-Key") : NULL;

    if (key != NULL) {
        begin_once(r, key);
    } else {
        r->route->handle(r);
    }
}

void serve_once_change(serve_request *r, const cairn_compare *compare, const cairn_do *put, serve_after *after)
{
    struct serve_once *once = r->once;

    if (once == NULL || !changes_service(r)) {
        cairn_txn txn = {.compares = compare, .compare_count = 1, .then = put, .then_count = 1};

        serve_ask(r, &(cairn_question){.op = CAIRN_OP_TXN, .txn = txn}, after);
        return;
    }
    once->unchanged[0] = *compare;
    once->unchanged[1] = (cairn_compare){
        .kind = CAIRN_COMPARE_VALUE, .key = once->key, .value = once->note, .bytes = strlen(once->note)};
    once->change[0] = *put;
    once->change[1] = put_note(once, once->noted);
    ask_own(r, once->by + 1, &(cairn_txn){once->unchanged, once->change, &once->get, 2, 2, 1}, after);
}

uint64_t serve_once_changed(serve_request *r, const cairn_response *response)
{
    struct serve_once *once = r->once;
    uint64_t revision = response->held ? response->revision : 0;

    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
        return 0;
    }
    if (once != NULL && !response->held && !says(response, once->note)) {
        serve_refuse(r, "no-answer", NULL, "another server has taken this request over: send it again");
        return 0;
    }
    if (once != NULL) {
        once->done = revision;
    }
    if (revision == 0) {
        serve_refuse(r, "conflict", NULL, "somebody has changed the service meanwhile");
    }
    return revision;
}

uint64_t serve_once_done(const serve_request *r)
{
    return r->once == NULL ? 0 : r->once->done;
}

bool serve_once_number(const serve_request *r, uint64_t *number)
{
    if (r->once == NULL) {
        return getrandom(number, sizeof *number, 0) == (ssize_t)sizeof *number;
    }
    const uint64_t claim[] = {r->once->session, r->once->at};
    *number = cairn_digest_of(claim, sizeof claim).low;
    return true;
}

uint64_t serve_once_time(const serve_request *r)
{
    return r->once == NULL ? 0 : (r->once->at & ~SERVE_TIME_LOW) | r->once->session % SERVE_TIME_LOW;
}

void serve_once_end(serve_request *r)
{
    if (r->once != NULL) {
        free(r->once->text);
        r->once = NULL; /* it is in serve_room */
    }
}
