/* Frames between the runtimes of the ranks, as opposed to the job's own messages. */
#include "process/runtime/runtime.h"

#include "channel/fragment.h"

static cairn_status send_to_peer(cairn_process *p, uint32_t to, const cairn_outgoing *frame)
{
    cairn_envelope e = {.lamport = p->lamport,
                        .sequence = frame->number,
                        .bytes = frame->bytes,
                        .incarnation = p->incarnation,
                        .tag = frame->tag,
                        .kind = (uint8_t)frame->kind,
                        .vector = (uint16_t)(p->vector != NULL ? p->count : 0),
                        .magic = CAIRN_MAGIC};

    if (to == p->self || to >= p->peers) {
        return CAIRN_OK;
    }
    return cairn_link_send(p->link, to, &e, frame->vector != NULL ? frame->vector : p->vector, frame->payload);
}

/* Every send to all ranks comes through here, for the first `count` peers. The markers of a snapshot
 * rely on staying in order with each channel's other frames, so a tree could not carry those. */
static cairn_status broadcast(cairn_process *p, uint32_t count, const cairn_outgoing *frame)
{
    cairn_status first_failure = CAIRN_OK;

    for (uint32_t to = 0; to < count; to++) {
        const cairn_status status = send_to_peer(p, to, frame);

        first_failure = first_failure == CAIRN_OK ? status : first_failure;
    }
    return first_failure;
}

cairn_status cairn_send_frame(cairn_process *p, uint32_t to, const cairn_outgoing *frame)
{
    if (to == CAIRN_TO_ALL || to == CAIRN_TO_PROCESSES) {
        return broadcast(p, to == CAIRN_TO_ALL ? p->peers : p->count, frame);
    }
    return send_to_peer(p, to, frame);
}

bool cairn_send_fragments(cairn_process *p, uint32_t to, cairn_kind kind, uint32_t origin, size_t total, size_t offset,
                          const void *data, size_t bytes)
{
    const size_t max = cairn_link_frame_max(p->link);

    for (size_t sent = 0; sent < bytes; sent += max) {
        const cairn_outgoing fragment = {.kind = kind,
                                         .tag = (uint32_t)total,
                                         .number = cairn_fragment_sequence(origin, offset + sent),
                                         .payload = (const char *)data + sent,
                                         .bytes = bytes - sent < max ? bytes - sent : max};

        if (cairn_send_frame(p, to, &fragment) != CAIRN_OK) {
            return false;
        }
    }
    return true;
}

void cairn_send_control_bytes(cairn_process *p, uint32_t to, uint32_t what, uint64_t number, const void *payload,
                              size_t bytes)
{
    const cairn_outgoing frame = {
        .kind = CAIRN_KIND_CONTROL, .tag = what, .number = number, .payload = payload, .bytes = bytes};

    (void)cairn_send_frame(p, to, &frame);
}

void cairn_send_control(cairn_process *p, uint32_t to, uint32_t what, uint64_t number)
{
    cairn_send_control_bytes(p, to, what, number, NULL, 0);
}
