#include "extras/serve/kv/link.h"

#include "extras/tables/replication/common/map.h"

#include <math.h>

#define SESSION_SLOT      0u
#define SESSION_TTL       10.0
#define MONITOR_SECONDS   1.0  /* between the keep-alives of a monitored link */
#define POLL_SECONDS      0.25 /* between checks of the deadlines, and of a silent rank */
#define RECONNECT_SECONDS 0.05 /* between attempts to reach a job that is starting */

static void release_slot(serve_link *link, serve_call *call)
{
    cairn_connection_cancel(link->connection, call->slot);
    link->calls[call->slot] = NULL;
    link->call_count--;
    call->slot = 0;
}

void serve_link_unsubscribe(serve_call *call)
{
    if (call->slot != 0) {
        release_slot(call->link, call);
    }
}

/* ---------------------------------------------------------------- requests */

static bool reads_one_key(const serve_call *call)
{
    return call != NULL && call->request.op == CAIRN_OP_READ && call->request.flags == 0;
}

/* A read can join an equal one that has not been sent yet. The job then reads after both have
 * begun, so both see every write that was acknowledged before. */
static bool share_read(serve_link *link, serve_call *call, unsigned slot)
{
    serve_call *first = link->calls[slot];

    if (!reads_one_key(first) || !cairn_connection_is_unsent(link->connection, slot) ||
        call->deadline < first->deadline || strcmp(first->request.key, call->request.key) != 0) {
        return false;
    }
    call->next = first->sharers;
    first->sharers = call;
    return true;
}

/* The store may forget its responses to the commands before the oldest one that is still open. */
static void number_command(serve_link *link, cairn_question *request)
{
    request->session = link->session.id;
    request->acknowledged = request->sequence = ++link->session.sequence;
    for (unsigned slot = 1, left = link->call_count; left > 0; slot++) {
        const serve_call *open = link->calls[slot];

        left -= open != NULL;
        if (open != NULL && open->request.session == request->session &&
            open->request.sequence < request->acknowledged) {
            request->acknowledged = open->request.sequence;
        }
    }
}

static void send_call(serve_link *link, serve_call *call)
{
    const cairn_question *request = &call->request;
    const bool may_block = request->op == CAIRN_OP_WATCH || (request->op == CAIRN_OP_LOCK && request->number == 0);
    unsigned *last_read = NULL;

    link->due = 0.0;
    if (reads_one_key(call)) {
        last_read = &link->last_read[tb_hash(request->key, strlen(request->key)) % SERVE_READ_BUCKETS];
        if (share_read(link, call, *last_read)) {
            return;
        }
    }
    if (call->uses_link_session && link->session.id == 0) {
        call->next = link->parked;
        link->parked = call;
        return;
    }
    if (link->call_count == SERVE_LINK_SLOTS - 1) {
        call->on_failure(call, SERVE_CALL_NO_SLOT);
        return;
    }
    if (call->uses_link_session) {
        number_command(link, &call->request);
    }
    do { /* the lowest free one, which keeps number_command short */
        call->slot++;
    } while (link->calls[call->slot] != NULL);
    link->calls[call->slot] = call;
    link->call_count++;
    if (last_read != NULL) {
        *last_read = call->slot;
    }
    /* A watch is silent while nothing changes, so only keep-alives show that its rank is alive. */
    link->monitored = link->monitored || request->op == CAIRN_OP_WATCH;
    if (cairn_connection_submit(link->connection, call->slot, request, may_block) != CAIRN_OK) {
        release_slot(link, call);
        call->on_failure(call, SERVE_CALL_NO_MEMORY);
    }
}

void serve_link_submit(serve_link *link, serve_call *call)
{
    call->link = link;
    call->uses_link_session = serve_is_command(&call->request) && call->request.session == 0;
    send_call(link, call);
}

/* Fails the calls of a list whose deadline is at most `now`, and sends the others. */
static void expire_list(serve_link *link, serve_call *list, double now, serve_call_failure failure)
{
    for (serve_call *next = NULL; list != NULL; list = next) {
        next = list->next;
        if (list->deadline <= now) {
            list->on_failure(list, failure);
        } else {
            send_call(link, list);
        }
    }
}

static void expire_parked(serve_link *link, double now, serve_call_failure failure)
{
    serve_call *parked = link->parked;

    link->parked = NULL;
    expire_list(link, parked, now, failure);
}

/* Takes a call out of its slot, and returns it as a list with its sharers. */
static serve_call *take_call(serve_link *link, serve_call *call)
{
    release_slot(link, call);
    call->next = call->sharers;
    call->sharers = NULL;
    return call;
}

static void expire(serve_link *link, double now, serve_call_failure failure)
{
    expire_parked(link, now, failure);
    for (unsigned slot = 1; slot < SERVE_LINK_SLOTS && link->call_count > 0; slot++) {
        serve_call *call = link->calls[slot];

        if (call != NULL && (call->subscribes ? failure == SERVE_CALL_SHUTDOWN : call->deadline <= now)) {
            expire_list(link, take_call(link, call), now, failure);
        }
    }
}

/* ---------------------------------------------------------------- the session */

static bool wants_session(const serve_link *link)
{
    return link->session.id != 0 || link->parked != NULL || link->monitored;
}

static void renew_session(serve_link *link, double now)
{
    cairn_question request;

    link->session.interval = link->monitored ? MONITOR_SECONDS : SESSION_TTL / 3;
    if (wants_session(link) && cairn_session_poll(&link->session, now, &request) &&
        cairn_connection_submit(link->connection, SESSION_SLOT, &request, false) != CAIRN_OK) {
        cairn_session_retry(&link->session, now);
    }
}

static void drop_session(serve_link *link)
{
    cairn_connection_cancel(link->connection, SESSION_SLOT);
    cairn_session_reset(&link->session);
}

static void receive_session(serve_link *link, const cairn_response *response, double now)
{
    if (cairn_session_receive(&link->session, response, now) == CAIRN_SESSION_OPENED) {
        expire_parked(link, now, SERVE_CALL_TIMEOUT);
    }
    link->last_contact = fmax(link->last_contact, link->session.renewed);
}

/* ---------------------------------------------------------------- responses */

static void receive(serve_link *link, serve_call *call, const cairn_response *response)
{
    if (call->subscribes && response->status == CAIRN_OK) {
        call->request.number = response->number; /* where another rank would continue */
        (void)cairn_connection_amend(link->connection, call->slot, &call->request);
        call->on_response(call, response);
    } else if (call->uses_link_session && response->status == CAIRN_E_NOT_FOUND) { /* the session expired */
        release_slot(link, call);
        if (call->request.session == link->session.id) {
            drop_session(link);
        }
        send_call(link, call);
    } else {
        for (serve_call *each = take_call(link, call), *next = NULL; each != NULL; each = next) {
            next = each->next;
            each->on_response(each, response);
        }
    }
}

static double next_due(const serve_link *link, cairn_status status, double now)
{
    const cairn_session *session = &link->session;
    double due = wants_session(link) && !session->pending && status != CAIRN_E_NOT_FOUND ? session->due : INFINITY;

    if (link->call_count > 0 || link->parked != NULL || session->pending) {
        due = fmin(due, now + (status == CAIRN_E_TIMEOUT ? RECONNECT_SECONDS : POLL_SECONDS));
    }
    return due;
}

void serve_link_progress(serve_link *link, double now)
{
    cairn_response response;
    cairn_status status;
    unsigned slot = 0;

    if (link->ready) {
        cairn_connection_notify(link->connection);
    }
    link->ready = false;
    link->progressing = true;
    if (now >= link->next_expiry) {
        link->next_expiry = now + POLL_SECONDS;
        expire(link, now, SERVE_CALL_TIMEOUT);
    }
    renew_session(link, now);
    while ((status = cairn_connection_progress(link->connection, &slot, &response)) == CAIRN_OK) {
        if (slot == SESSION_SLOT) {
            receive_session(link, &response, now);
        } else if (link->calls[slot] != NULL) {
            receive(link, link->calls[slot], &response);
        }
    }
    if (status == CAIRN_E_NOT_FOUND) {
        expire(link, INFINITY, SERVE_CALL_NO_JOB);
        drop_session(link);
    }
    link->due = next_due(link, status, now);
    link->progressing = false;
}

cairn_status serve_link_open(serve_link *link, const serve_server *server, const char *dir)
{
    cairn_error error;

    memset(link, 0, sizeof *link);
    link->session.ttl = SESSION_TTL;
    const cairn_status status = cairn_connection_open(&link->connection, dir, SERVE_LINK_SLOTS, true, &error);
    if (status == CAIRN_OK) {
        cairn_connection_attach(link->connection, server->epoll, &link->ready);
        cairn_connection_prefer_leader(link->connection);
    }
    return status;
}

void serve_link_close(serve_link *link)
{
    expire(link, INFINITY, SERVE_CALL_SHUTDOWN);
    cairn_connection_close(link->connection);
    link->connection = NULL;
}
