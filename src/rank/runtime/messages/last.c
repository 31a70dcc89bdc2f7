/* Finding out that another rank has sent its last message, for MPI_Finalize of libcairnmpi.
 *
 * The rank asks, and the other's runtime answers as soon as its program sends no more. The answer
 * follows all messages of their channel. The roll call of cairn_finalize cannot tell the same, since
 * it goes along a tree and may overtake them. */
#include "rank/runtime/messages/transmit.h"

static void send_word(cairn_process *p, uint32_t to, uint32_t tag)
{
    const cairn_status status = cairn_send_frame(p, to, &(cairn_outgoing){.kind = CAIRN_KIND_FLOW, .tag = tag});

    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "MPI_Finalize: sending to rank %u", to);
    }
}

void cairn_last_frame(cairn_process *p, const cairn_frame *frame)
{
    channel *c = channel_of(p, frame->from);

    if (frame->envelope->tag == FLOW_LAST) {
        c->last.is_known = true;
    } else if (runtime_of(p)->channels.has_sent_last) {
        send_word(p, c->peer, FLOW_LAST);
    } else {
        c->last.is_owed = true;
    }
}

void cairn_last_is_sent(cairn_process *p)
{
    channel_table *table = &runtime_of(p)->channels;

    table->has_sent_last = true;
    for (channel *c = table->used; c < table->used + table->count; c++) {
        if (c->last.is_owed) {
            c->last.is_owed = false;
            send_word(p, c->peer, FLOW_LAST);
        }
    }
}

void cairn_last_forget(cairn_process *p)
{
    channel_table *table = &runtime_of(p)->channels;

    table->has_sent_last = false;
    for (channel *c = table->used; c < table->used + table->count; c++) {
        c->last = (last_message){0};
    }
}

/* A job that is being stopped has no result that could depend on further messages. */
static bool has_ended(const cairn_process *p, const channel *c)
{
    return p->stopped || cairn_is_gone(p, c->peer, 0) ||
           ((c->last.is_known || c->peer == p->self) && c->box[0].first == NULL && c->held.first == NULL);
}

cairn_status cairn_await_last(cairn_process *p, uint32_t from)
{
    waiting w = {.by = BLOCKED_BY_END, .outlasts_stop = true};

    cairn_enter(p);
    channel *c = channel_of(p, from);
    cairn_status status = p->fatal;

    cairn_last_is_sent(p);
    if (!c->last.is_requested) {
        c->last.is_requested = true;
        send_word(p, from, FLOW_ASK_LAST);
    }
    while (status == CAIRN_OK && !has_ended(p, c)) {
        if (cairn_has_message(p)) {
            cairn_exit_call(p);
            return CAIRN_E_AGAIN;
        }
        cairn_unblock_held(p, CAIRN_ANY, 0, &w);
        status = cairn_pause(p, &w);
    }
    if (status != CAIRN_OK) {
        return cairn_complain(p, status, from, "a receive is still posted");
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}
