/* Sending orders, and waiting for their replies.
 *
 * While a thread waits, others may send orders and free replies. So a wait holds no pointer into
 * the list of replies: it remembers how many must have arrived. */
#include "mpi/front/p2p/await.h"
#include "mpi/front/rma/window.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include <stdlib.h>

#define REPLY_TAGS 0x80000U /* a tag that is used again matches in the order of the receives */

request *window_reply_into(window *w, int rank, const void *buffer, int64_t count, MPI_Datatype type)
{
    static uint32_t replies;
    request *r = request_new(REQUEST_RECEIVE, w->all, buffer, count, type, rank, (int)(1 + replies++ % REPLY_TAGS));

    r->type = types_hold(r->type);
    r->holds = true;
    r->nonblocking = false; /* no snapshot keeps a reply as a message: no receive would get it again */
    return r;
}

/* Frees the replies that have arrived. */
static void collect(window_peer *peer)
{
    while (peer->first != NULL && peer->first->receive->open == 0) {
        pending_reply *done = peer->first;

        peer->first = done->next;
        peer->received++;
        request_free(done->receive);
        free(done);
    }
}

static void list(window_peer *peer, request *reply)
{
    pending_reply *pending = memory_alloc(sizeof *pending);

    *pending = (pending_reply){.receive = reply};
    *(peer->first == NULL ? &peer->first : &peer->last->next) = pending;
    peer->last = pending;
    peer->awaited++;
}

void window_send(window *w, int rank, order *o, request *reply, bool is_listed)
{
    window_peer *peer = &w->peers[rank];

    collect(peer);
    if (reply != NULL) {
        o->reply = (uint32_t)reply->tag;
        request_start(reply);
        if (is_listed) {
            list(peer, reply);
        }
    }
    if (o->kind != ORDER_POST) { /* the target of MPI_Win_complete confirms that epoch to itself */
        peer->unconfirmed = (reply == NULL || !is_listed) && o->kind != ORDER_COMPLETE;
    }
    request_send_away(w->all, rank, 0, o, sizeof *o + o->runs * sizeof(layout_run) + o->bytes);
}

void window_tell(window *w, int rank, order_kind kind, bool is_confirmed)
{
    order *o = memory_alloc(sizeof *o);

    *o = (order){.kind = kind};
    window_send(w, rank, o, is_confirmed ? window_reply_into(w, rank, NULL, 0, MPI_BYTE) : NULL, true);
}

void window_await(window *w, int rank)
{
    window_peer *peer = &w->peers[rank];
    const uint64_t goal = peer->awaited;
    WAIT_FOR(.kind = WAIT_REPLIES, .window = {w, rank, goal});

    if (!peer->unconfirmed) {
        peer->unflushed = 0;
    }
    for (collect(peer); peer->received < goal; collect(peer)) {
        await_message(w->all->members[rank]);
    }
}

void window_flush(window *w, int rank)
{
    const int first = rank == MPI_ANY_SOURCE ? 0 : rank;
    const int last = rank == MPI_ANY_SOURCE ? w->all->size - 1 : rank;

    for (int i = first; i <= last; i++) {
        if (w->peers[i].unconfirmed) {
            window_tell(w, i, ORDER_FLUSH, true);
        }
    }
    for (int i = first; i <= last; i++) {
        window_await(w, i);
    }
}
