/* The store takes a second command with the same sequence number for a repeat, so a session's
 * numbers must rise and must differ between servers. They are the time in microseconds, followed by
 * a mark of the server. The store may forget a result once it is older than any client waits. */
#include "extras/serve/kv/sessions.h"

#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/idempotency.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <unistd.h>

#define MARK_BITS           11
#define RESULT_LIFETIME     (UINT64_C(600000000) << MARK_BITS) /* 10 minutes in sequence numbers */
#define DEFAULT_TTL_SECONDS 30.0

/* Servers that are started together differ in their process ids or in their host names. */
static uint64_t server_mark(void)
{
    char host[CAIRN_HOST_NAME_BYTES];
    uint64_t mark = 0;

    for (const char *c = cairn_host_name(host); *c != '\0'; c++) {
        mark = (mark + (unsigned char)*c) * 131;
    }
    return (mark + (uint64_t)getpid()) % (UINT64_C(1) << MARK_BITS);
}

cairn_question serve_session_command(uint8_t op, uint64_t session)
{
    static uint64_t last; /* no microsecond is used twice, even if the clock is coarse or is set back */
    const uint64_t now = cairn_wall_ns() / 1000;

    last = now > last ? now : last + 1;
    const uint64_t sequence = last << MARK_BITS | server_mark();
    return (cairn_question){
        .op = op, .session = session, .sequence = sequence, .acknowledged = sequence - RESULT_LIFETIME};
}

bool serve_session_retries(cairn_question *command, const cairn_response *result)
{
    const uint64_t kept = command->acknowledged == 0 ? RESULT_LIFETIME : command->sequence - command->acknowledged;

    if (result->status != CAIRN_E_BUSY || strcmp(result->text, CAIRN_UNACKNOWLEDGED) != 0 || kept == 0) {
        return false;
    }
    command->acknowledged = command->sequence - kept / 8;
    return true;
}

static void on_open(serve_request *r, const cairn_response *result, void *state)
{
    const cairn_question *request = state;

    if (serve_store_ok(r, result)) {
        serve_set_header(r, "Location", "sessions/%" PRIu64, result->number);
        serve_respond_json(r, 201,
                           json_pack("{s:o, s:f}", "session", serve_json_number(result->number), "ttl", request->ttl));
    }
}

void serve_sessions_post(serve_request *r)
{
    const json_t *body = r->body.bytes > 0 ? serve_json_body(r) : json_null();
    const json_t *ttl = json_object_get(body, "ttl");
    cairn_question *request = body == NULL ? NULL : serve_alloc(r, sizeof *request);

    if (request == NULL) {
        return;
    }
    *request = (cairn_question){.op = CAIRN_OP_OPEN, .ttl = ttl == NULL ? DEFAULT_TTL_SECONDS : json_number_value(ttl)};
    if (request->ttl < CAIRN_TTL_MIN || request->ttl > CAIRN_TTL_MAX) {
        serve_fail(r, SERVE_BAD_REQUEST, "`ttl` must be a number of seconds from %g to %g", CAIRN_TTL_MIN,
                   CAIRN_TTL_MAX);
    } else if (serve_idempotent_random(r, &request->nonce)) {
        serve_submit(r, request, on_open, request);
    }
}

static bool parse_session(serve_request *r, uint64_t *session)
{
    return (serve_parse_number(serve_path_parameter(r, "session"), session) && *session != 0) ||
           serve_fail(r, SERVE_NOT_FOUND, "a session id is a positive integer");
}

static void respond_session(serve_request *r, const cairn_response *result, void *state)
{
    uint64_t session = 0;

    (void)state;
    if (serve_store_ok(r, result) && parse_session(r, &session)) {
        serve_respond_json(r, 200, json_pack("{s:o}", "session", serve_json_number(session)));
    }
}

void serve_session_put(serve_request *r)
{
    uint64_t session = 0;

    if (parse_session(r, &session)) {
        serve_submit(r, &(cairn_question){.op = CAIRN_OP_KEEPALIVE, .session = session}, respond_session, NULL);
    }
}

void serve_session_delete(serve_request *r)
{
    uint64_t session = 0;

    if (parse_session(r, &session)) {
        const cairn_question command = serve_session_command(CAIRN_OP_CLOSE, session);

        serve_submit(r, &command, respond_session, NULL);
    }
}
