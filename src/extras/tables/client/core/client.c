#include "extras/tables/client/core/client.h"

#include "foundation/os/time.h"

#include <math.h>

#define KEEPALIVE_SLOT    CAIRN_CLIENT_SLOTS
#define KEEPALIVE_SECONDS 1.0 /* at most; also the interval of probes */
#define PROBE_KEY         "cairn/"
#define REPEAT_SECONDS    0.01
#define CLOSE_SECONDS     1.0

typedef struct cairn_client_slot {
    bool pending;
    uint8_t op;
    uint64_t sequence; /* in the session; 0: none */
    double repeat_at;  /* INFINITY: the connection has the request */
} client_slot;

/* --- Errors --- */

static cairn_status fail_expired(const cairn_client *c, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_PEER,
                      "the session expired before the answer came: there was no contact with the job for %g s",
                      c->session.ttl);
}

/* status: of the connection. */
static cairn_status fail_unanswered(const cairn_client *c, cairn_status status, cairn_error *error)
{
    const char *problem = c->transport->problem(c->connection);

    if (status == CAIRN_E_NOT_FOUND && c->is_remote) {
        return cairn_fail(error, status, "%s: %s", c->target, problem);
    }
    if (status == CAIRN_E_NOT_FOUND && problem[0] != '\0') {
        return cairn_fail(error, status, "%s: no job is running there (%s)", c->target, problem);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        return cairn_fail(error, status, "%s: no job is running there", c->target);
    }
    if (status == CAIRN_E_TIMEOUT) {
        problem = c->refusal.text[0] != '\0' ? c->refusal.text : problem;
        return cairn_fail(error, status, "no answer within %g s%s%s", c->timeout, problem[0] == '\0' ? "" : "; ",
                          problem);
    }
    return cairn_fail(error, status, "%s", cairn_status_text(status));
}

static const char *reason_of(const cairn_response *response)
{
    return response->text[0] != '\0' ? response->text : cairn_status_text(response->status);
}

cairn_status cairn_client_check(const cairn_client *c, const cairn_reply *reply, cairn_error *error)
{
    const cairn_status status = reply->response.status;

    if (status == CAIRN_OK || (status == CAIRN_E_NOT_FOUND && reply->op == CAIRN_OP_READ)) {
        return CAIRN_OK;
    }
    if (status == CAIRN_E_NOT_FOUND && reply->op == CAIRN_OP_TXN && c->session.id != 0) {
        return fail_expired(c, error);
    }
    return cairn_fail(error, status == CAIRN_E_PEER ? status : CAIRN_E_INVALID, "%s", reason_of(&reply->response));
}

/* --- Submitting --- */

static bool may_block(uint8_t op)
{
    return op == CAIRN_OP_LOCK || op == CAIRN_OP_SEMAPHORE || op == CAIRN_OP_BARRIER || op == CAIRN_OP_AWAIT ||
           op == CAIRN_OP_WATCH;
}

static void set_pending(cairn_client *c, unsigned slot, bool pending, double repeat_at)
{
    c->pending += (unsigned)pending - (unsigned)c->slots[slot].pending;
    c->slots[slot].pending = pending;
    c->slots[slot].repeat_at = repeat_at;
}

/* The service may forget the responses to all commands before this one. */
static uint64_t oldest_pending_sequence(const cairn_client *c)
{
    uint64_t oldest = c->session.sequence;

    for (const client_slot *s = c->slots; s < c->slots + c->used_slots; s++) {
        oldest = s->pending && s->sequence != 0 && s->sequence < oldest ? s->sequence : oldest;
    }
    return oldest;
}

cairn_status cairn_client_submit(cairn_client *c, unsigned slot, const cairn_question *request, cairn_error *error)
{
    const bool in_session = c->session.id != 0 && request->op < CAIRN_OP_READ;
    cairn_question numbered = *request;

    if (c->expired) {
        return fail_expired(c, error);
    }
    c->used_slots = slot < c->used_slots ? c->used_slots : slot + 1;
    c->slots[slot].op = request->op;
    c->slots[slot].sequence = in_session ? ++c->session.sequence : 0;
    set_pending(c, slot, true, INFINITY);
    if (in_session) {
        numbered.session = c->session.id;
        numbered.sequence = c->session.sequence;
        numbered.acknowledged = oldest_pending_sequence(c);
    }
    if (may_block(request->op) && c->session.id == 0) {
        c->probe_at = 0.0;
    }
    const cairn_status status = c->transport->submit(c->connection, slot, &numbered, may_block(request->op));

    return status == CAIRN_OK ? CAIRN_OK : fail_unanswered(c, status, error);
}

void cairn_client_repeat(cairn_client *c, unsigned slot, const char *reason)
{
    (void)cairn_fail(&c->refusal, CAIRN_E_AGAIN, "%s", reason);
    set_pending(c, slot, true, cairn_monotonic() + REPEAT_SECONDS);
}

void cairn_client_cancel_all(cairn_client *c)
{
    for (unsigned slot = 0; slot < c->used_slots; slot++) {
        c->transport->cancel(c->connection, slot);
        set_pending(c, slot, false, INFINITY);
    }
}

/* --- Waiting --- */

static bool wants_session(const cairn_client *c)
{
    return c->session.ttl > 0.0;
}

/* Submits the repeats and the keep-alive that are due, and lowers *wake_at to the time of the next.
 * Without a session, a probe takes the keep-alive's place: a request that may block cannot show
 * whether its rank is still in contact with the others. */
static cairn_status submit_due(cairn_client *c, double now, double *wake_at)
{
    cairn_question keepalive = {.op = CAIRN_OP_READ, .key = PROBE_KEY};
    cairn_status status = CAIRN_OK;

    if (wants_session(c) ? cairn_session_poll(&c->session, now, &keepalive) : c->probe_at <= now) {
        c->probe_at = INFINITY;
        status = c->transport->submit(c->connection, KEEPALIVE_SLOT, &keepalive, false);
    }
    *wake_at = fmin(*wake_at, !wants_session(c) ? c->probe_at : c->session.pending ? INFINITY : c->session.due);
    for (unsigned slot = 0; slot < c->used_slots && status == CAIRN_OK; slot++) {
        client_slot *s = &c->slots[slot];

        if (s->pending && s->repeat_at <= now) {
            s->repeat_at = INFINITY;
            status = c->transport->resubmit(c->connection, slot);
        }
        *wake_at = s->pending ? fmin(*wake_at, s->repeat_at) : *wake_at;
    }
    return status;
}

/* After CAIRN_E_PEER the outcome is unknown. Outside a session only requests are sent that do no harm
 * when they are applied twice. */
static bool is_transient(cairn_status status, bool in_session)
{
    return status == CAIRN_E_BUSY || status == CAIRN_E_AGAIN || (status == CAIRN_E_PEER && !in_session);
}

static cairn_status receive_keepalive(cairn_client *c, const cairn_response *response, cairn_error *error)
{
    if (!wants_session(c)) {
        c->probe_at = cairn_monotonic() + KEEPALIVE_SECONDS;
        return CAIRN_OK;
    }
    const cairn_session_event event = cairn_session_receive(&c->session, response, cairn_monotonic());

    c->expired = event == CAIRN_SESSION_EXPIRED;
    if (event == CAIRN_SESSION_OPENED) {
        c->refusal.text[0] = '\0';
    } else if (event == CAIRN_SESSION_REFUSED && c->session.id == 0) {
        (void)cairn_fail(&c->refusal, response->status, "%s", reason_of(response));
        if (!is_transient(response->status, false)) {
            return cairn_fail(error, CAIRN_E_INVALID, "cannot open a session: %s", c->refusal.text);
        }
    }
    return CAIRN_OK;
}

/* Waits for one response or timer. *is_reply: *reply is for the caller. */
static cairn_status progress(cairn_client *c, double deadline, struct pollfd *others, size_t count, cairn_reply *reply,
                             bool *is_reply, cairn_error *error)
{
    double wake_at = deadline;

    *is_reply = false;
    if (c->expired) {
        return fail_expired(c, error);
    }
    cairn_status status = submit_due(c, cairn_monotonic(), &wake_at);

    if (status == CAIRN_OK) {
        status = c->transport->wait(c->connection, wake_at, others, count, &reply->slot, &reply->response);
    }
    if (status != CAIRN_OK) {
        return status == CAIRN_E_TIMEOUT && wake_at < deadline ? CAIRN_OK : fail_unanswered(c, status, error);
    }
    if (reply->slot == KEEPALIVE_SLOT) {
        return receive_keepalive(c, &reply->response, error);
    }
    const client_slot *s = &c->slots[reply->slot];

    if (is_transient(reply->response.status, s->sequence != 0)) {
        cairn_client_repeat(c, reply->slot, reason_of(&reply->response));
        return CAIRN_OK;
    }
    set_pending(c, reply->slot, s->op == CAIRN_OP_WATCH && reply->response.status == CAIRN_OK, INFINITY);
    c->refusal.text[0] = '\0';
    reply->op = s->op;
    *is_reply = true;
    return CAIRN_OK;
}

cairn_status cairn_client_next(cairn_client *c, double deadline, struct pollfd *others, size_t count,
                               cairn_reply *reply, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (bool is_reply = false; status == CAIRN_OK && !is_reply;) {
        status = progress(c, deadline, others, count, reply, &is_reply, error);
    }
    return status;
}

cairn_status cairn_client_call(cairn_client *c, const cairn_question *request, cairn_response *response,
                               cairn_error *error)
{
    cairn_reply reply;
    cairn_status status = cairn_client_submit(c, 0, request, error);

    status = status == CAIRN_OK ? cairn_client_next(c, c->deadline, NULL, 0, &reply, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    *response = reply.response;
    return cairn_client_check(c, &reply, error);
}

/* --- Opening and closing --- */

cairn_status cairn_client_open_session(cairn_client *c, double ttl, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    c->session = (cairn_session){.ttl = ttl, .interval = fmin(KEEPALIVE_SECONDS, ttl / 3.0)};
    c->expired = false;
    while (status == CAIRN_OK && c->session.id == 0) {
        cairn_reply reply;
        bool is_reply;

        status = progress(c, c->deadline, NULL, 0, &reply, &is_reply, error);
    }
    return status;
}

void cairn_client_set_timeout(cairn_client *c, double timeout)
{
    c->timeout = timeout;
    c->deadline = cairn_monotonic() + timeout;
}

cairn_status cairn_client_begin(cairn_client *c, const cairn_transport *transport, cairn_connection *connection,
                                const char *target, double timeout, cairn_error *error)
{
    *c = (cairn_client){.target = target, .transport = transport, .connection = connection, .probe_at = INFINITY};
    cairn_client_set_timeout(c, timeout);
    c->slots = calloc(CAIRN_CLIENT_SLOTS, sizeof *c->slots);
    if (c->slots == NULL) {
        cairn_client_close(c);
        return cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    }
    return CAIRN_OK;
}

void cairn_client_close(cairn_client *c)
{
    if (c->slots != NULL && c->session.id != 0) { /* if this fails, the session expires by itself */
        cairn_response response;

        cairn_client_cancel_all(c);
        cairn_client_set_timeout(c, CLOSE_SECONDS);
        c->session.due = INFINITY;
        (void)cairn_client_call(c, &(cairn_question){.op = CAIRN_OP_CLOSE}, &response, NULL);
    }
    if (c->connection != NULL) {
        c->transport->close(c->connection);
    }
    free(c->slots);
    free(c->table_values.list);
    *c = (cairn_client){0};
}
