/* Flow control (flow.h): receiving a deferred message. */
#include "process/runtime/messages/transmit.h"

#include <string.h>

node *cairn_flow_detach(cairn_process *p, uint32_t from)
{
    queue *box = &runtime_of(p)->channels[from].box[0];
    node *n = box->first != NULL && box->first->deferred ? cairn_queue_pop(box) : NULL;

    if (n != NULL) {
        runtime_of(p)->turn = (from + 1) % p->count;
        cairn_consumed(p, from, 0, false, n->lamport, n->vector);
    }
    return n;
}

/* The sender's runtime answers whatever its program does, and also after a stop. */
static cairn_status wait_for_payload(cairn_process *p, node *n, void *data)
{
    waiting w = {0};
    cairn_status status = p->fatal;

    if (status == CAIRN_OK && n->transfer == cairn_transfer_pending()) {
        cairn_flow_request(p, n->from, n->sequence, false);
    }
    while (n->transfer != NULL) {
        if (status != CAIRN_OK && status != CAIRN_E_STOPPED) {
            return status;
        }
        if (cairn_is_gone(p, n->from, 0)) {
            return CAIRN_E_PEER;
        }
        if (is_left(n) && cairn_take_left(p, n, data) == CAIRN_OK) {
            return CAIRN_OK;
        }
        status = cairn_pause(p, &w);
    }
    if (n->bytes > 0) {
        memcpy(data, n->payload, (size_t)n->bytes);
    }
    return CAIRN_OK;
}

cairn_status cairn_flow_fetch(cairn_process *p, node *n, void *data)
{
    const uint32_t from = n->from;

    cairn_enter(p);
    const cairn_status status = wait_for_payload(p, n, data);

    if (status == CAIRN_OK) {
        flow_release(p, from, n->bytes);
        p->activity++;
    }
    release(p, n);
    if (status != CAIRN_OK) {
        return status == CAIRN_E_PEER && p->gone > 0 ? cairn_say_gone(p, from, "receiving")
                                                     : cairn_complain(p, status, from, "receiving");
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}

static bool is_detached(const runtime *own, const node *n)
{
    return n != NULL && n->deferred && n->sequence <= own->channels[n->from].consumed[0];
}

static bool is_settled(const cairn_process *p)
{
    const runtime *own = runtime_of(p);

    for (uint32_t i = 0; i < p->count; i++) {
        if (is_detached(own, own->channels[i].awaited)) {
            return false;
        }
    }
    for (size_t i = 0; i < own->incoming_count; i++) {
        if (is_detached(own, own->incoming[i])) {
            return false;
        }
    }
    return true;
}

void cairn_flow_settle(cairn_process *p)
{
    const runtime *own = runtime_of(p);
    waiting w = {0};

    for (uint32_t i = 0; i < p->count; i++) {
        if (is_detached(own, own->channels[i].awaited)) {
            cairn_flow_request(p, i, own->channels[i].consumed[0], true);
        }
    }
    while (p->gone == 0 && !is_settled(p) && cairn_pause(p, &w) == CAIRN_OK) {
    }
}
