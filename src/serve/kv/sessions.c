/* Sessions of clients, and the locks that they hold. Both are in the job's store, so a client may go
 * on with another server.
 *
 * A client's commands need a number that rises, and that no other server gives: the store takes a
 * second command with the same number for a repeat. The number is the clock's microseconds, and
 * below them a mark of this server. Answers are forgotten when they are older than any client
 * waits, and sooner when a busy session has no room for more. */
#include "base/checksum.h"
#include "serve/parts.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LOCK_ROOM        "cairn/lock/"
#define MARK_BITS        11
#define FORGET_AFTER     (UINT64_C(600000000) << MARK_BITS) /* 10 minutes, as a number of a command */
#define WAIT_SECONDS_MAX 3600u
#define TTL_SECONDS      30.0
#define TAG_BYTES        40

static uint64_t micros(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_REALTIME, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* Servers that are started together differ by their process ids, or by their hosts' names. */
static uint64_t mark_of_server(void)
{
    char host[256] = "";
    uint64_t mark = 0;

    (void)gethostname(host, sizeof host - 1);
    for (const char *at = host; *at != '\0'; at++) {
        mark = (mark + (unsigned char)*at) * 131;
    }
    return (mark + (uint64_t)getpid()) % (UINT64_C(1) << MARK_BITS);
}

/* No microsecond is used twice here, also if the clock is set back. */
static uint64_t next_sequence(void)
{
    static _Atomic uint64_t last;
    const uint64_t now = micros();
    uint64_t before = atomic_load(&last);
    uint64_t next;

    do {
        next = now > before ? now : before + 1;
    } while (!atomic_compare_exchange_weak(&last, &before, next));
    return next << MARK_BITS | mark_of_server();
}

static cairn_question of_session(serve_request *r, uint8_t op, uint64_t session)
{
    const uint64_t sequence = next_sequence();

    r->own_session = true;
    return (cairn_question){
        .op = op, .session = session, .sequence = sequence, .acknowledged = sequence - FORGET_AFTER};
}

/* true: the session had no room for the answer. The question is asked again, and lets more go. */
static bool makes_room(serve_request *r, const cairn_response *response, serve_after *after)
{
    cairn_question question = r->question;
    uint64_t kept = question.acknowledged == 0 ? FORGET_AFTER : question.sequence - question.acknowledged;

    if (response->status != CAIRN_E_BUSY || strcmp(response->text, CAIRN_UNACKNOWLEDGED) != 0 || kept == 0) {
        return false;
    }
    question.acknowledged = question.sequence - kept / 8;
    serve_ask(r, &question, after);
    return true;
}

/* ---------------------------------------------------------------- sessions */

static bool session_of(serve_request *r, uint64_t *session)
{
    if (!serve_number(r->name[0].text, r->name[0].bytes, session) || *session == 0) {
        serve_refuse(r, "not-found", NULL, "a session is a number");
        return false;
    }
    return true;
}

static void opened(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
        return;
    }
    serve_header_add(r, "Location", "sessions/%" PRIu64, response->number);
    serve_json(r, 201, json_pack("{s:o, s:f}", "session", serve_json_number(response->number), "ttl", r->question.ttl));
}

void serve_session_open(serve_request *r)
{
    cairn_question question = {.op = CAIRN_OP_OPEN, .ttl = TTL_SECONDS};

    if (r->body.bytes > 0) {
        json_t *body = serve_body(r);

        if (body == NULL) {
            return;
        }
        if (json_object_get(body, "ttl") != NULL) {
            question.ttl = json_number_value(json_object_get(body, "ttl"));
        }
        json_decref(body);
        if (!(question.ttl >= CAIRN_TTL_MIN && question.ttl <= CAIRN_TTL_MAX)) {
            serve_refuse(r, "bad-request", NULL, "`ttl`, the time to live, is a number of seconds from 0.1 to 86400");
            return;
        }
    }
    if (!serve_once_number(r, &question.nonce)) {
        serve_refuse(r, "internal", NULL, "there are no random numbers");
        return;
    }
    serve_ask(r, &question, opened);
}

static void kept(serve_request *r, const cairn_response *response)
{
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else {
        serve_json(r, 200, json_pack("{s:o}", "session", serve_json_number(r->question.session)));
    }
}

void serve_session_keep(serve_request *r)
{
    uint64_t session = 0;

    if (session_of(r, &session)) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_KEEPALIVE, .session = session}, kept);
    }
}

void serve_session_end(serve_request *r)
{
    uint64_t session = 0;

    if (session_of(r, &session)) {
        cairn_question question = of_session(r, CAIRN_OP_CLOSE, session);

        serve_ask(r, &question, kept);
    }
}

/* ---------------------------------------------------------------- locks */

static const char *lock_key(serve_request *r)
{
    char *key = serve_room(r, CAIRN_KEY_MAX + 1);

    if (key != NULL && (r->name[0].bytes == 0 || memchr(r->name[0].text, '\0', r->name[0].bytes) != NULL ||
                        snprintf(key, CAIRN_KEY_MAX + 1, LOCK_ROOM "%s", r->name[0].text) > CAIRN_KEY_MAX)) {
        serve_refuse(r, "bad-request", NULL, "the name of a lock has 1 to %zu bytes, and none of them is NUL",
                     CAIRN_KEY_MAX - strlen(LOCK_ROOM));
        return NULL;
    }
    return key;
}

static json_t *json_lock(const cairn_kv *kv)
{
    json_t *lock = json_object();

    if (lock != NULL) {
        serve_json_bytes(lock, "name", kv->key + strlen(LOCK_ROOM), strlen(kv->key) - strlen(LOCK_ROOM));
        (void)json_object_set_new(lock, "token", serve_json_number(kv->modified));
        (void)json_object_set_new(lock, "session", serve_json_number(kv->lease));
        if (kv->bytes > 0) {
            serve_json_bytes(lock, "holder", kv->value, kv->bytes);
        }
    }
    return lock;
}

/* Its token, and some digits: the job in production is not always the same, and another store may have granted this
 * token, too. */
static void tag_of(char tag[TAG_BYTES], const serve_request *r, const cairn_kv *kv)
{
    const char *job = r->service.text == NULL ? "" : strrchr(r->folder, '/');
    const uint64_t about[] = {cairn_digest_of(job, strlen(job)).low, cairn_digest_of(kv->value, kv->bytes).low,
                              kv->lease};

    (void)snprintf(tag, TAG_BYTES, "%" PRIu64 "-%08" PRIx32, kv->modified,
                   (uint32_t)cairn_digest_of(about, sizeof about).low);
}

static void reply_lock(serve_request *r, unsigned status, const cairn_kv *kv)
{
    char tag[TAG_BYTES];

    tag_of(tag, r, kv);
    serve_header_join(r, "ETag", "\"", tag, "\"");
    serve_json(r, status, json_lock(kv));
}

static void got_lock(serve_request *r, const cairn_response *response)
{
    char tag[TAG_BYTES];

    if (response->status == CAIRN_E_NOT_FOUND) {
        serve_refuse(r, "not-found", NULL, "nobody holds this lock");
    } else if (response->status != CAIRN_OK || response->kv_count != 1) {
        serve_refused(r, response);
    } else {
        tag_of(tag, r, &response->kvs[0]);
        serve_tag(r, tag);
        serve_json(r, 200, json_lock(&response->kvs[0]));
    }
}

void serve_lock_get(serve_request *r)
{
    const char *key = lock_key(r);

    if (key != NULL) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = key}, got_lock);
    }
}

static void got_locks(serve_request *r, const cairn_response *response)
{
    char tag[SERVE_LIST_TAG_BYTES];

    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
        return;
    }
    serve_list_tag(tag, response);
    serve_tag(r, tag);
    json_t *locks = json_array();
    for (size_t i = 0; i < response->kv_count; i++) {
        (void)json_array_append_new(locks, json_lock(&response->kvs[i]));
    }
    serve_json(r, 200, json_pack("{s:o, s:o*}", "locks", locks, "next", serve_list_next(r, response)));
}

void serve_locks_list(serve_request *r)
{
    serve_list_ask(r, LOCK_ROOM, got_locks);
}

static void take(serve_request *r, const char *key);

/* A request that its client has given up waits for the lock yet, perhaps by a server that was killed. This one takes
 * its place. */
static void take_anew(serve_request *r, const cairn_response *response)
{
    if (!makes_room(r, response, take_anew)) {
        take(r, r->question.key);
    }
}

static void unlock(serve_request *r, serve_after *after)
{
    cairn_question question = of_session(r, CAIRN_OP_UNLOCK, r->client_session);

    question.key = r->question.key;
    serve_ask(r, &question, after);
}

/* Somebody holds it: whoever asked, or another one. */
static void told_holder(serve_request *r, const cairn_response *response)
{
    const cairn_kv *kv = response->status == CAIRN_OK && response->kv_count == 1 ? &response->kvs[0] : NULL;
    bool waits = r->late != NULL && r->own == NULL;

    if (kv != NULL && kv->lease == r->client_session) {
        reply_lock(r, 200, kv);
    } else if (waits) {
        r->own = r; /* once */
        unlock(r, take_anew);
    } else if (kv != NULL) {
        serve_refuse(r, "conflict", json_pack("{s:o}", "holder", json_lock(kv)), "session %" PRIu64 " holds it",
                     kv->lease);
    } else {
        serve_refuse(r, "conflict", NULL, "somebody held it a moment ago: try again");
    }
}

static void ask_holder(serve_request *r, const cairn_response *response)
{
    if (!makes_room(r, response, ask_holder)) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = r->question.key}, told_holder);
    }
}

static void took_lock(serve_request *r, const cairn_response *response)
{
    if (makes_room(r, response, took_lock)) {
        return;
    }
    if (response->status == CAIRN_E_BUSY || response->status == CAIRN_E_STATE) {
        ask_holder(r, response);
    } else if (response->status == CAIRN_E_TIMEOUT) {
        serve_refuse(r, "conflict", NULL, "another request of this session waits for the lock");
    } else if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else {
        const cairn_kv kv = {.key = r->question.key,
                             .value = r->question.value,
                             .bytes = r->question.bytes,
                             .modified = response->number,
                             .lease = r->client_session};

        reply_lock(r, 201, &kv);
    }
}

/* It waited long enough: it waits no more, and holds nothing that was granted too late. */
static void give_up(serve_request *r)
{
    unlock(r, ask_holder);
}

static void take(serve_request *r, const char *key)
{
    const json_t *holder = json_object_get(r->json, "holder");
    cairn_question question = of_session(r, CAIRN_OP_LOCK, r->client_session);

    question.key = key;
    question.value = json_string_value(holder);
    question.bytes = json_string_length(holder);
    question.number = r->patient ? 0 : 1;
    serve_ask(r, &question, took_lock);
}

void serve_lock_take(serve_request *r)
{
    const serve_text *wait = serve_query(r, "wait");
    const char *key = lock_key(r);
    json_t *body = r->json = key == NULL ? NULL : serve_body(r);
    const json_t *session = json_object_get(body, "session");
    const json_t *holder = json_object_get(body, "holder");
    uint64_t seconds = 0;

    if (body == NULL) {
        return;
    }
    if (json_is_integer(session)) {
        r->client_session = (uint64_t)json_integer_value(session);
    } else if (!json_is_string(session) ||
               !serve_number(json_string_value(session), json_string_length(session), &r->client_session)) {
        r->client_session = 0;
    }
    if (r->client_session == 0) {
        serve_refuse(r, "bad-request", NULL, "say whose lock it is: {\"session\": \"12\"}, of POST sessions");
        return;
    }
    if (holder != NULL && !json_is_string(holder)) {
        serve_refuse(r, "bad-request", NULL, "`holder` is a text that says who you are");
        return;
    }
    if (wait != NULL && (!serve_number(wait->text, wait->bytes, &seconds) || seconds > WAIT_SECONDS_MAX)) {
        serve_refuse(r, "bad-request", NULL, "wait is a number of seconds, at most %u", WAIT_SECONDS_MAX);
        return;
    }
    if (seconds > 0) {
        r->patient = true;
        r->wait = (double)seconds;
        r->late = give_up;
    }
    take(r, key);
}

static void freed_lock(serve_request *r, const cairn_response *response)
{
    if (makes_room(r, response, freed_lock)) {
        return;
    }
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
    } else {
        serve_json(r, 200, json_pack("{s:o}", "revision", serve_json_number(response->revision)));
    }
}

/* The whole tag, or the token alone: "5-0badcafe", "5". */
static bool is_tag(const char *match, const char *tag)
{
    size_t bytes = match[0] == '"' ? strcspn(match + 1, "\"") : 0;

    return bytes > 0 && strcmp(match + 1 + bytes, "\"") == 0 && strncmp(match + 1, tag, bytes) == 0 &&
           (tag[bytes] == '\0' || tag[bytes] == '-');
}

static void free_lock(serve_request *r, const cairn_response *response)
{
    const char *match = serve_asked(r, "If-Match");
    char tag[TAG_BYTES];

    if (response->status != CAIRN_OK || response->kv_count != 1) {
        got_lock(r, response);
        return;
    }
    const cairn_kv *kv = &response->kvs[0];
    tag_of(tag, r, kv);
    if (match != NULL && strcmp(match, "*") != 0 && !is_tag(match, tag)) {
        serve_refuse(r, "changed", json_pack("{s:o}", "holder", json_lock(kv)), "the lock is held with token %" PRIu64,
                     kv->modified);
        return;
    }
    cairn_question question = of_session(r, CAIRN_OP_UNLOCK, kv->lease);
    question.key = r->question.key;
    question.number = kv->modified;
    question.acknowledged = 0; /* the holder may be a job or `cairn kv`, which count from 1 */
    serve_ask(r, &question, freed_lock);
}

void serve_lock_free(serve_request *r)
{
    const char *key = lock_key(r);

    if (key != NULL) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = key}, free_lock);
    }
}
