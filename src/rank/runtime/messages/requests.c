/* Sends and receives that are begun now and completed later. */
#include "rank/runtime/messages/transmit.h"

#include <stdlib.h>
#include <string.h>

#define RECEIVE_LOOKS 16 /* of a wait at one channel, each time before it does what else is due */

static cairn_request *new_request(cairn_process *p)
{
    runtime *own = runtime_of(p);
    cairn_request *r = own->free_requests;

    if (r == NULL) {
        r = malloc(sizeof *r);
        if (r == NULL) {
            return NULL;
        }
    } else {
        own->free_requests = r->next;
    }
    memset(r, 0, sizeof *r);
    return r;
}

static void forget_send(const cairn_request *r)
{
    *r->open_link = r->next;
    if (r->next != NULL) {
        r->next->open_link = r->open_link;
    }
}

static void free_request(cairn_process *p, cairn_request *r)
{
    runtime *own = runtime_of(p);

    if (r->open_link != NULL) {
        forget_send(r);
    }
    if (r->deferred.link != NULL) {
        fc_cancel(&channel_of(p, r->peer)->flow, &r->deferred);
    }
    r->next = own->free_requests;
    own->free_requests = r;
}

static inline __attribute__((always_inline)) cairn_status start_send(cairn_process *p, bool defers, uint32_t to,
                                                                     uint32_t tag, const void *data,
                                                                     cairn_copier *copier, size_t bytes,
                                                                     cairn_request **request)
{
    runtime *own = runtime_of(p);
    cairn_status status = cairn_enter_call(p, to, false, copier != NULL ? copier : data, bytes, "cairn_isend");
    cairn_request *r;

    if (status != CAIRN_OK) {
        return status;
    }
    r = new_request(p);
    if (r == NULL) {
        return cairn_say(p, CAIRN_E_NOMEM, "cairn_isend: a request");
    }
    r->peer = to;
    r->capacity = bytes;
    r->copier = copier;
    status = defers           ? cairn_begin_deferred(p, r, tag, data)
             : copier != NULL ? cairn_begin_pieces(p, r, tag)
                              : cairn_begin_send(p, to, tag, data, bytes, &r->transfer);
    if (status != CAIRN_OK) {
        free_request(p, r);
        if (status == CAIRN_E_PEER) {
            return cairn_say_gone(p, to, "cairn_isend");
        }
        return cairn_say(p, status, "send of %zu bytes to rank %u", bytes, to);
    }
    r->done = r->transfer == NULL;
    if (p->recover) {
        r->rank = p->ranks[to];
        r->next = own->open_sends;
        r->open_link = &own->open_sends;
        if (r->next != NULL) {
            r->next->open_link = &r->next;
        }
        own->open_sends = r;
    }
    *request = r;
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_isend(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes,
                         cairn_request **request)
{
    return start_send(p, false, to, tag, data, NULL, bytes, request);
}

cairn_status cairn_flow_defer(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes,
                              cairn_request **request)
{
    return start_send(p, true, to, tag, data, NULL, bytes, request);
}

cairn_status cairn_isend_pieces(cairn_process *p, bool defers, uint32_t to, uint32_t tag, cairn_copier *copier,
                                size_t bytes, cairn_request **request)
{
    return start_send(p, defers, to, tag, NULL, copier, bytes, request);
}

cairn_status cairn_irecv(cairn_process *p, uint32_t from, void *data, size_t capacity, cairn_request **request)
{
    runtime *own = runtime_of(p);
    cairn_status status = cairn_enter_call(p, from, true, data, capacity, "cairn_irecv");
    cairn_request *r;

    if (status != CAIRN_OK) {
        return status;
    }
    r = new_request(p);
    if (r == NULL) {
        return cairn_say(p, CAIRN_E_NOMEM, "cairn_irecv: a request");
    }
    r->receive = true;
    r->peer = from;
    r->data = data;
    r->capacity = capacity;
    *own->posted_end = r;
    own->posted_end = &r->next;
    *request = r;
    cairn_exit_call(p);
    return CAIRN_OK;
}

static void unpost(cairn_process *p, cairn_request *r)
{
    runtime *own = runtime_of(p);
    cairn_request **at = &own->posted;

    while (*at != NULL && *at != r) {
        at = &(*at)->next;
    }
    if (*at != NULL) {
        *at = r->next;
        if (*at == NULL) {
            own->posted_end = at;
        }
    }
}

/* First of the posted receives, and its frame is next in the link: no node, one copy. */
static bool short_cut_request(cairn_process *p, cairn_request *r, cairn_message *message, uint32_t looks)
{
    if (runtime_of(p)->posted != r || r->peer == CAIRN_ANY || r->peer == p->self) {
        return false;
    }
    for (uint32_t i = 0; i < looks && r->got == NULL; i++) {
        if (cairn_short_cut(p, r->peer, r->data, r->capacity, message) == CAIRN_OK) {
            return true;
        }
    }
    return false;
}

/* Give the receive what came for it. */
static cairn_status complete_receive(cairn_process *p, cairn_request *r, cairn_message *message)
{
    runtime *own = runtime_of(p);
    node *n = r->got;
    cairn_status status = CAIRN_OK;

    cairn_describe(n, message);
    if (n->bytes > r->capacity) {
        status = CAIRN_E_TRUNCATED;
        p->error.status = status;
        (void)snprintf(p->error.text, sizeof p->error.text,
                       "cairn_irecv: a message of %llu bytes from rank %u does not fit a buffer of %zu",
                       (unsigned long long)n->bytes, n->from, r->capacity);
        /* Back to the front of its box, for a receive with more room. */
        channel *c = channel_of(p, n->from);
        queue *box = &c->box[0];

        n->next = box->first;
        box->first = n;
        if (n->next == NULL) {
            box->end = &n->next;
            table_requeue(&own->channels, c);
        }
    } else {
        cairn_consumed(p, channel_of(p, n->from), 0, r->peer == CAIRN_ANY, n->lamport, n->vector);
        if (n->bytes != 0 && !n->direct) {
            memcpy(r->data, n->payload, (size_t)n->bytes);
        }
        cairn_node_release(p, n);
    }
    return status;
}

/* What this request waits for will not happen: the other one is lost. A send's data stays with MPI,
 * which may read it until it has noticed the loss too. */
static bool is_in_vain(const cairn_process *p, const cairn_request *r)
{
    return p->gone > 0 &&
           (r->receive ? r->got == NULL && cairn_is_gone(p, r->peer, 0) : !r->done && cairn_is_gone(p, r->peer, 0));
}

static cairn_status in_vain(cairn_process *p, const cairn_request *r)
{
    (void)cairn_say_gone(p, r->peer, r->receive ? "cairn_irecv" : "cairn_isend");
    cairn_enter(p);
    return CAIRN_E_PEER;
}

/* CAIRN_E_AGAIN: not yet. Anything else: over, and the request is out of every list. waits: it looks
 * several times. */
static cairn_status advance(cairn_process *p, cairn_request *r, cairn_message *message, bool waits)
{
    cairn_status status = CAIRN_OK;

    if (!r->receive) {
        if (r->deferred.link != NULL) {
            cairn_flow_send_waits(p, r);
        }
        for (uint32_t i = waits && !r->done ? transfer_looks(p) : 1; i > 0 && !r->done; i--) {
            r->done = cairn_transfer_done(p->link, r->transfer);
        }
        if (is_in_vain(p, r)) {
            return in_vain(p, r);
        }
        return r->done ? CAIRN_OK : CAIRN_E_AGAIN;
    }
    if (short_cut_request(p, r, message, waits && !runtime_of(p)->shares_cores ? RECEIVE_LOOKS : 1)) {
        unpost(p, r);
        return CAIRN_OK;
    }
    cairn_assign_posted(p);
    if (is_in_vain(p, r)) {
        status = in_vain(p, r);
        unpost(p, r);
        return status;
    }
    for (uint32_t i = 0; r->got != NULL && r->got->direct && r->got->transfer != NULL && i < TRANSFER_TESTS; i++) {
        (void)cairn_arrived(p, r->got);
    }
    if (r->got == NULL || r->got->transfer != NULL) {
        return CAIRN_E_AGAIN;
    }
    status = complete_receive(p, r, message);
    unpost(p, r);
    return status;
}

cairn_status cairn_test(cairn_process *p, cairn_request **request, cairn_message *message)
{
    cairn_status status = cairn_enter_call(p, 0, true, request, 1, "cairn_test");

    if (status != CAIRN_OK) {
        return status;
    }
    if (*request == NULL) {
        cairn_exit_call(p);
        return CAIRN_OK;
    }
    status = advance(p, *request, message, false);
    if (status == CAIRN_E_AGAIN) {
        cairn_drive(p);
        status = p->fatal != CAIRN_OK ? p->fatal : advance(p, *request, message, false);
    }
    if (status == CAIRN_E_ROLLBACK) {
        *request = NULL; /* it goes in cairn_channels_clear */
    } else if (status != CAIRN_E_AGAIN) {
        free_request(p, *request);
        *request = NULL;
    }
    cairn_exit_call(p);
    return status;
}

static cairn_status wait_failed(cairn_process *p, cairn_request *r, cairn_status status)
{
    bool receive = r->receive;
    uint32_t peer = r->peer;
    size_t bytes = r->capacity;

    if (receive) {
        if (r->got != NULL) {
            p->fatal = status; /* its buffer may be written to by MPI */
        }
        unpost(p, r);
    } else {
        p->fatal = status;
    }
    free_request(p, r);
    if (receive) {
        return cairn_complain(p, status, peer, "cairn_wait");
    }
    return cairn_say(p, status, "send of %zu bytes to rank %u: not taken within %.3g s", bytes, peer, p->deadline);
}

/* One pause of a wait for this request. An error does not count while MPI has the caller's buffer and
 * will give it back, nor if the message has come. */
static cairn_status pause_for(cairn_process *p, const cairn_request *r, waiting *w)
{
    if (r->receive && r->got == NULL) {
        cairn_unblock_held(p, r->peer, 0, w); /* before the pause, which may bring it */
    }
    const cairn_status status =
        !r->receive && cairn_pause_shortly(p, w, TRANSFER_PAUSES) ? CAIRN_OK : cairn_pause(p, w);

    if (status == CAIRN_E_STOPPED && (!r->receive || (r->got != NULL && r->got->direct))) {
        return CAIRN_OK;
    }
    return r->got != NULL && r->got->transfer == NULL ? CAIRN_OK : status;
}

/* Leaves the call. */
static cairn_status end_failed_wait(cairn_process *p, cairn_request *r, cairn_status status)
{
    if (status != CAIRN_E_ROLLBACK) {
        return wait_failed(p, r, status);
    }
    r->is_awaited = false; /* the request goes in cairn_channels_clear */
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_wait(cairn_process *p, cairn_request **request, cairn_message *message)
{
    cairn_status status = cairn_enter_call(p, 0, true, request, 1, "cairn_wait");

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_request *r = *request;

    if (r == NULL) {
        cairn_exit_call(p);
        return CAIRN_OK;
    }
    waiting w = r->receive ? cairn_waiting_for(r->peer, 0) : (waiting){0};

    *request = NULL;
    r->is_awaited = true;
    while ((status = advance(p, r, message, true)) == CAIRN_E_AGAIN) {
        status = pause_for(p, r, &w);
        if (status != CAIRN_OK) {
            return end_failed_wait(p, r, status);
        }
    }
    free_request(p, r);
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_await_send(cairn_process *p, cairn_request *request, bool gives_way)
{
    cairn_status status = cairn_enter_call(p, 0, true, request, 1, "cairn_wait");
    waiting w = {0};

    if (status != CAIRN_OK) {
        return status;
    }
    while ((status = advance(p, request, NULL, true)) == CAIRN_E_AGAIN) {
        if (gives_way && !p->stopped && cairn_has_message(p)) {
            break;
        }
        status = pause_for(p, request, &w);
        if (status != CAIRN_OK) {
            return end_failed_wait(p, request, status);
        }
    }
    cairn_exit_call(p);
    return status;
}

/* After a stop or an error, cairn_wait refuses the remaining requests. MPI must not go on writing to their buffers. */
static void finish_awaited(cairn_process *p)
{
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    cairn_enter(p);
    for (cairn_request *r = runtime_of(p)->posted; r != NULL; r = r->next) {
        r->is_awaited = false;
    }
    for (const cairn_request *r = runtime_of(p)->posted; r != NULL; r = r->next) {
        while (r->got != NULL && r->got->direct && r->got->transfer != NULL &&
               (status == CAIRN_OK || status == CAIRN_E_STOPPED)) {
            status = cairn_pause(p, &w);
        }
    }
    cairn_exit_call(p);
}

cairn_status cairn_wait_all(cairn_process *p, cairn_request **requests, size_t count)
{
    cairn_status first = CAIRN_OK;

    cairn_enter(p);
    for (size_t i = 0; i < count && p->fatal == CAIRN_OK; i++) {
        if (requests[i] != NULL) {
            requests[i]->is_awaited = true;
        }
    }
    cairn_exit_call(p);
    for (size_t i = 0; i < count; i++) {
        cairn_status status = requests[i] == NULL ? CAIRN_OK : cairn_wait(p, &requests[i], NULL);

        if (first == CAIRN_OK) {
            first = status;
        }
    }
    if (first != CAIRN_OK) {
        finish_awaited(p);
    }
    return first;
}

/* All open requests are void. CAIRN_E_AGAIN: MPI still reads from the buffer of a long send. */
static cairn_status void_requests(cairn_process *p)
{
    runtime *own = runtime_of(p);

    while (own->posted != NULL) {
        cairn_request *r = own->posted;

        own->posted = r->next;
        if (r->got != NULL) {
            cairn_node_release(p, r->got);
        }
        free_request(p, r);
    }
    own->posted_end = &own->posted;
    while (own->open_sends != NULL) {
        cairn_request *r = own->open_sends;

        if (!r->done && r->rank == p->ranks[r->peer] && !cairn_transfer_done(p->link, r->transfer)) {
            return CAIRN_E_AGAIN;
        }
        free_request(p, r);
    }
    return CAIRN_OK;
}

cairn_status cairn_channels_clear(cairn_process *p)
{
    cairn_flow_reset(p); /* deferred sends wait for nothing any more */
    const cairn_status status = void_requests(p);

    if (status == CAIRN_OK) {
        runtime_of(p)->pending_recv = (pending_recv){0};
        runtime_of(p)->wanted = NULL;
        cairn_channels_empty(p);
        cairn_last_forget(p);
    }
    return status;
}
