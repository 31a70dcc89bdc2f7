#include "extras/serve/kv/store.h"

#include "extras/serve/http/route.h"
#include "extras/serve/kv/idempotency.h"
#include "extras/serve/kv/links.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/text.h"

#include <inttypes.h>
#include <stdio.h>

typedef struct submission {
    serve_call call; /* must be first */
    serve_request *request;
    serve_store_callback *callback;
    serve_step *on_timeout;
    void *state;
} submission;

static void on_response(serve_call *call, const cairn_response *result)
{
    const submission *s = (submission *)call;
    serve_request *r = s->request;

    if (r->response.status == 0) {
        r->response.revision = result->revision;
    }
    s->callback(r, result, s->state);
    serve_request_release(r);
}

static void on_failure(serve_call *call, serve_call_failure failure)
{
    static const struct {
        serve_problem problem;
        const char *detail;
    } errors[] = {
        [SERVE_CALL_TIMEOUT] = {SERVE_UNAVAILABLE, "the job did not respond in time"},
        [SERVE_CALL_NO_JOB] = {SERVE_NO_JOB, "no job is running in this directory"},
        [SERVE_CALL_NO_SLOT] = {SERVE_TOO_MANY, "too many requests to jobs are in progress"},
        [SERVE_CALL_NO_MEMORY] = {SERVE_INTERNAL, "out of memory"},
        [SERVE_CALL_SHUTDOWN] = {SERVE_NO_JOB, "the server is shutting down"},
    };
    const submission *s = (submission *)call;
    serve_request *r = s->request;

    if (failure == SERVE_CALL_TIMEOUT && s->on_timeout != NULL) {
        s->on_timeout(r, s->state);
    } else if (r->response.status == 0) { /* a response stands even if it could not be recorded */
        serve_fail(r, errors[failure].problem, "%s", errors[failure].detail);
    }
    serve_request_release(r);
}

void serve_submit_to(serve_request *r, const char *dir, const cairn_question *request, serve_store_callback *callback,
                     serve_step *on_timeout, void *state)
{
    submission *s = serve_alloc(r, sizeof *s);
    serve_idempotency *once = r->idempotency;

    if (s == NULL) {
        return;
    }
    s->call = (serve_call){
        .request = *request, .deadline = r->deadline, .on_response = on_response, .on_failure = on_failure};
    s->request = r;
    s->callback = callback;
    s->on_timeout = on_timeout;
    s->state = state;
    if (once != NULL && once->sequence != 0 && serve_is_command(request) && request->session == 0) {
        s->call.request.session = once->session;
        s->call.request.sequence = ++once->sequence;
    }
    serve_request_hold(r);
    serve_links_submit(r->server, dir, &s->call);
}

void serve_submit(serve_request *r, const cairn_question *request, serve_store_callback *callback, void *state)
{
    serve_submit_to(r, r->dir, request, callback, NULL, state);
}

void serve_read_key(serve_request *r, const char *key, serve_store_callback *callback, void *state)
{
    serve_submit(r, &(cairn_question){.op = CAIRN_OP_READ, .key = key}, callback, state);
}

static serve_problem problem_of(const cairn_response *result)
{
    switch (result->status) {
    case CAIRN_E_INVALID:
        return strcmp(result->text, CAIRN_TOO_LONG) == 0 ? SERVE_BODY_TOO_LARGE : SERVE_BAD_REQUEST;
    case CAIRN_E_TRUNCATED:
    case CAIRN_E_RANGE:
        return SERVE_BAD_REQUEST;
    case CAIRN_E_NOT_FOUND:
        return SERVE_NOT_FOUND;
    case CAIRN_E_BUSY:
        return SERVE_TOO_MANY;
    case CAIRN_E_ACCESS:
    case CAIRN_E_STATE:
    case CAIRN_E_MISMATCH:
        return SERVE_CONFLICT;
    default:
        return SERVE_UNAVAILABLE;
    }
}

bool serve_store_ok(serve_request *r, const cairn_response *result)
{
    return result->status == CAIRN_OK ||
           serve_fail(r, problem_of(result), "%s",
                      result->text[0] != '\0' ? result->text : cairn_status_text(result->status));
}

const cairn_kv *serve_found_key(const cairn_response *result)
{
    return result->status == CAIRN_OK && result->kv_count == 1 && result->kvs[0].key != NULL ? &result->kvs[0] : NULL;
}

void serve_respond_revision(serve_request *r, const cairn_response *result, void *state)
{
    (void)state;
    if (serve_store_ok(r, result)) {
        serve_respond_json(r, 200, json_pack("{s:o}", "revision", serve_json_number(result->revision)));
    }
}

bool serve_key_is_writable(serve_request *r, const char *key)
{
    static const char *const reserved[] = {"cairn/", CAIRN_SERVE_KEYS};

    for (size_t i = 0; i < CAIRN_COUNT_OF(reserved); i++) {
        if (cairn_starts_with(key, reserved[i])) {
            return serve_fail(r, SERVE_CONFLICT, "keys under %s are reserved for Cairn", reserved[i]);
        }
    }
    return true;
}

json_t *serve_key_json(const cairn_kv *kv)
{
    json_t *object = json_object();

    serve_json_set_bytes(object, "key", kv->key, strlen(kv->key));
    serve_json_set_bytes(object, "value", kv->value, kv->bytes);
    (void)json_object_set_new(object, "created", serve_json_number(kv->created));
    (void)json_object_set_new(object, "modified", serve_json_number(kv->modified));
    (void)json_object_set_new(object, "version", serve_json_number(kv->version));
    if (kv->lease != 0) {
        (void)json_object_set_new(object, "lease", serve_json_number(kv->lease));
    }
    return object;
}

void serve_read_page(serve_request *r, const char *prefix, serve_store_callback *callback, void *state)
{
    const char *name = serve_query(r, "after");
    const char *after = name == NULL ? NULL : serve_printf(r, "%s%s", prefix, name);
    const cairn_question request = {.op = CAIRN_OP_READ,
                                    .flags = CAIRN_REQUEST_PREFIX,
                                    .key = prefix,
                                    .value = after,
                                    .bytes = after == NULL ? 0 : strlen(after),
                                    .number = SERVE_PAGE_KEYS};

    if (name == NULL || after != NULL) {
        serve_submit(r, &request, callback, state);
    }
}

json_t *serve_next_page(serve_request *r, const cairn_response *page, const char *start, size_t skip)
{
    cairn_pack link = {0};

    if (!page->more || page->kv_count == 0 || start == NULL) {
        return NULL;
    }
    cairn_pack_printf(&link, "%s", start);
    serve_percent_encode(&link, page->kvs[page->kv_count - 1].key + skip);
    return json_string(serve_own_pack(r, &link));
}

/* The revision, and a checksum: another job's store may have other keys at the same revision. */
void serve_set_page_etag(serve_request *r, const cairn_response *page)
{
    uint64_t checksum = 0;
    char tag[48];

    for (size_t i = 0; i < page->kv_count; i++) {
        const cairn_kv *kv = &page->kvs[i];
        const uint64_t fields[] = {checksum,
                                   cairn_digest_of(kv->key, strlen(kv->key)).low,
                                   cairn_digest_of(kv->value, kv->bytes).low,
                                   kv->created,
                                   kv->modified,
                                   kv->version,
                                   kv->lease};

        checksum = cairn_digest_of(fields, sizeof fields).low;
    }
    (void)snprintf(tag, sizeof tag, "%" PRIu64 "-%08" PRIx32 "-list", page->revision, (uint32_t)checksum);
    serve_set_etag(r, tag);
}
