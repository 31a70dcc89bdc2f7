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

void cairn_last_request(cairn_process *p, channel *c)
{
    cairn_last_is_sent(p);
    if (!c->last.is_requested) {
        c->last.is_requested = true;
        send_word(p, c->peer, FLOW_ASK_LAST);
    }
}
