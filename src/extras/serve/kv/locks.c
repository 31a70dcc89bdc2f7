/* Locks. A held lock is a key whose lease is the holder's session, and whose revision is the
 * fencing token. */
#include "extras/serve/http/route.h"
#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/sessions.h"
#include "extras/serve/kv/store.h"
#include "foundation/base/checksum.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <stdio.h>

#define LOCK_PREFIX      "cairn/lock/"
#define WAIT_SECONDS_MAX 3600u
#define GIVE_UP_SECONDS  10.0 /* for withdrawing from the queue after the wait */
#define TAG_BYTES        40

typedef struct lock_request {
    const char *key;
    uint64_t session;
    const char *holder;             /* the client's description of itself, or NULL */
    bool waits;                     /* the time of `?wait=` is not over */
    bool requeued;                  /* an earlier place of the session in the queue has been given up */
    cairn_question command;         /* the last one, in case that it must be retried */
    serve_store_callback *callback; /* for its result */
} lock_request;

static lock_request *new_lock_request(serve_request *r)
{
    const char *name = serve_path_parameter(r, "lock");
    const size_t max = CAIRN_KEY_MAX - strlen(LOCK_PREFIX);

    if (strlen(name) > max) {
        serve_fail(r, SERVE_BAD_REQUEST, "the name of a lock is limited to %zu bytes", max);
        return NULL;
    }
    lock_request *lock = serve_alloc(r, sizeof *lock);
    return lock != NULL && (lock->key = serve_printf(r, LOCK_PREFIX "%s", name)) != NULL ? lock : NULL;
}

static json_t *lock_json(const cairn_kv *kv)
{
    const char *name = kv->key + strlen(LOCK_PREFIX);
    json_t *lock = json_object();

    serve_json_set_bytes(lock, "name", name, strlen(name));
    (void)json_object_set_new(lock, "token", serve_json_number(kv->modified));
    (void)json_object_set_new(lock, "session", serve_json_number(kv->lease));
    if (kv->bytes > 0) {
        serve_json_set_bytes(lock, "holder", kv->value, kv->bytes);
    }
    return lock;
}

/* The fencing token and a checksum: the next job in production may grant the same token again. */
static const char *format_tag(char tag[TAG_BYTES], const serve_request *r, const cairn_kv *kv)
{
    const char *job = serve_route_is_live(r->route) ? cairn_path_base(r->dir) - 1 : ""; /* "/ID" */
    const uint64_t fields[] = {cairn_digest_of(job, strlen(job)).low, cairn_digest_of(kv->value, kv->bytes).low,
                               kv->lease};

    (void)snprintf(tag, TAG_BYTES, "%" PRIu64 "-%08" PRIx32, kv->modified,
                   (uint32_t)cairn_digest_of(fields, sizeof fields).low);
    return tag;
}

static void respond_lock(serve_request *r, unsigned status, const cairn_kv *kv)
{
    char tag[TAG_BYTES];

    if (serve_is_read(r)) {
        serve_set_etag(r, format_tag(tag, r, kv));
    } else {
        serve_set_header(r, "ETag", "\"%s\"", format_tag(tag, r, kv));
    }
    serve_respond_json(r, status, lock_json(kv));
}

/* The lock that a read has found, or NULL after an error. */
static const cairn_kv *held_lock(serve_request *r, const cairn_response *result)
{
    const cairn_kv *kv = serve_found_key(result);

    if (kv == NULL && (result->status == CAIRN_E_NOT_FOUND || serve_store_ok(r, result))) {
        serve_fail(r, SERVE_NOT_FOUND, "the lock is not held");
    }
    return kv;
}

/* ---------------------------------------------------------------- reading */

static void on_lock(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_kv *kv = held_lock(r, result);

    (void)state;
    if (kv != NULL) {
        respond_lock(r, 200, kv);
    }
}

void serve_lock_get(serve_request *r)
{
    const lock_request *lock = new_lock_request(r);

    if (lock != NULL) {
        serve_read_key(r, lock->key, on_lock, NULL);
    }
}

static void on_locks(serve_request *r, const cairn_response *page, void *state)
{
    (void)state;
    if (serve_store_ok(r, page)) {
        json_t *locks = json_array();
        json_t *next = serve_next_page(r, page, "?after=", strlen(LOCK_PREFIX));

        for (size_t i = 0; i < page->kv_count; i++) {
            (void)json_array_append_new(locks, lock_json(&page->kvs[i]));
        }
        serve_set_page_etag(r, page);
        serve_respond_json(r, 200, json_pack("{s:o, s:o*}", "locks", locks, "next", next));
    }
}

void serve_locks_get(serve_request *r)
{
    serve_read_page(r, LOCK_PREFIX, on_locks, NULL);
}

/* ---------------------------------------------------------------- acquiring */

static serve_step give_up;
static serve_store_callback acquire;

static void on_result(serve_request *r, const cairn_response *result, void *state)
{
    lock_request *lock = state;

    if (serve_session_retries(&lock->command, result)) {
        serve_submit_to(r, r->dir, &lock->command, on_result, lock->waits ? give_up : NULL, lock);
    } else {
        lock->callback(r, result, lock);
    }
}

static void submit(serve_request *r, lock_request *lock, cairn_question command, serve_store_callback *callback)
{
    lock->command = command;
    lock->command.key = lock->key;
    lock->callback = callback;
    serve_submit_to(r, r->dir, &lock->command, on_result, lock->waits ? give_up : NULL, lock);
}

static void on_holder(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_kv *kv = serve_found_key(result);
    lock_request *lock = state;

    if (kv != NULL && kv->lease == lock->session) {
        respond_lock(r, 200, kv);
    } else if (lock->waits && !lock->requeued) {
        /* An abandoned request of this session is still queued, perhaps by a killed server. */
        lock->requeued = true;
        submit(r, lock, serve_session_command(CAIRN_OP_UNLOCK, lock->session), acquire);
    } else if (kv != NULL) {
        serve_fail_with(r, SERVE_CONFLICT, "holder", lock_json(kv), "session %" PRIu64 " holds the lock", kv->lease);
    } else {
        serve_fail(r, SERVE_CONFLICT, "the lock was held until a moment ago; retry");
    }
}

static void read_holder(serve_request *r, const cairn_response *previous, void *lock)
{
    (void)previous;
    submit(r, lock, (cairn_question){.op = CAIRN_OP_READ}, on_holder);
}

/* Leaves the queue, and releases the lock in case that it was granted at the last moment. */
static void give_up(serve_request *r, void *state)
{
    lock_request *lock = state;

    lock->waits = false;
    r->deadline += GIVE_UP_SECONDS;
    submit(r, lock, serve_session_command(CAIRN_OP_UNLOCK, lock->session), read_holder);
}

static void on_acquire(serve_request *r, const cairn_response *result, void *state)
{
    const lock_request *lock = state;
    const cairn_kv granted = {.key = lock->key,
                              .value = lock->command.value,
                              .bytes = lock->command.bytes,
                              .modified = result->number,
                              .lease = lock->session};

    if (result->status == CAIRN_E_BUSY || result->status == CAIRN_E_STATE) {
        read_holder(r, result, state);
    } else if (result->status == CAIRN_E_TIMEOUT) {
        serve_fail(r, SERVE_CONFLICT, "another request of this session has taken over the wait for the lock");
    } else if (serve_store_ok(r, result)) {
        respond_lock(r, 201, &granted);
    }
}

static void acquire(serve_request *r, const cairn_response *previous, void *state)
{
    lock_request *lock = state;
    cairn_question command = serve_session_command(CAIRN_OP_LOCK, lock->session);

    (void)previous;
    command.value = lock->holder;
    command.bytes = lock->holder == NULL ? 0 : strlen(lock->holder);
    command.number = lock->waits ? 0 : 1;
    submit(r, lock, command, on_acquire);
}

void serve_lock_put(serve_request *r)
{
    const char *wait = serve_query(r, "wait");
    lock_request *lock = new_lock_request(r);
    const json_t *body = lock == NULL ? NULL : serve_json_body(r);
    uint64_t seconds = 0;

    if (body == NULL) {
        return;
    }
    lock->holder = serve_json_get_string(body, "holder");
    if (!serve_json_get_number(body, "session", &lock->session) || lock->session == 0) {
        serve_fail(r, SERVE_BAD_REQUEST, "`session` must be an id from POST sessions, as in {\"session\": \"12\"}");
    } else if (lock->holder == NULL && json_object_get(body, "holder") != NULL) {
        serve_fail(r, SERVE_BAD_REQUEST, "`holder` must be a string");
    } else if (wait != NULL && (!serve_parse_number(wait, &seconds) || seconds > WAIT_SECONDS_MAX)) {
        serve_fail(r, SERVE_BAD_REQUEST, "`wait` must be an integer from 0 to %u", WAIT_SECONDS_MAX);
    } else {
        lock->waits = seconds > 0;
        r->deadline = lock->waits ? cairn_monotonic() + (double)seconds : r->deadline;
        acquire(r, NULL, lock);
    }
}

/* ---------------------------------------------------------------- releasing */

/* If-Match has the ETag, or the fencing token alone: "5". */
static bool matches(const serve_request *r, const cairn_kv *kv)
{
    const char *tags = serve_header(r, "If-Match");
    char tag[TAG_BYTES];

    if (tags == NULL || serve_etag_matches(tags, format_tag(tag, r, kv), true)) {
        return true;
    }
    tag[strcspn(tag, "-")] = '\0';
    return serve_etag_matches(tags, tag, true);
}

static void release(serve_request *r, const cairn_response *result, void *lock)
{
    const cairn_kv *kv = held_lock(r, result);

    if (kv != NULL && !matches(r, kv)) {
        serve_fail_with(r, SERVE_PRECONDITION_FAILED, "holder", lock_json(kv),
                        "the lock is held with fencing token %" PRIu64, kv->modified);
    } else if (kv != NULL) {
        cairn_question command = serve_session_command(CAIRN_OP_UNLOCK, kv->lease);

        command.number = kv->modified;
        command.acknowledged = 0; /* the holder may be a rank or `cairn kv`, which count from 1 */
        submit(r, lock, command, serve_respond_revision);
    }
}

void serve_lock_delete(serve_request *r)
{
    lock_request *lock = new_lock_request(r);

    if (lock != NULL) {
        serve_read_key(r, lock->key, release, lock);
    }
}
