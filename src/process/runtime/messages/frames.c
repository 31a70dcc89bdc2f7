/* What the processes' runtimes say to each other, in one frame each: no message of the job. */
#include "process/runtime/runtime.h"

cairn_status cairn_send_frame(cairn_process *p, uint32_t to, const cairn_outgoing *frame)
{
    cairn_envelope e = {.lamport = p->lamport,
                        .sequence = frame->number,
                        .bytes = frame->bytes,
                        .incarnation = p->incarnation,
                        .tag = frame->tag,
                        .kind = (uint8_t)frame->kind,
                        .vector = (uint16_t)(p->vector != NULL ? p->count : 0),
                        .magic = CAIRN_MAGIC};

    return cairn_link_send(p->link, to, &e, frame->vector != NULL ? frame->vector : p->vector, frame->payload);
}

void cairn_send_control_bytes(cairn_process *p, uint32_t to, uint32_t what, uint64_t number, const void *payload,
                              size_t bytes)
{
    const cairn_outgoing frame = {
        .kind = CAIRN_KIND_CONTROL, .tag = what, .number = number, .payload = payload, .bytes = bytes};

    for (uint32_t i = 0; i < p->peers; i++) {
        if (i != p->self && (to == CAIRN_TO_ALL || to == i)) {
            (void)cairn_send_frame(p, i, &frame);
        }
    }
}

void cairn_send_control(cairn_process *p, uint32_t to, uint32_t what, uint64_t number)
{
    cairn_send_control_bytes(p, to, what, number, NULL, 0);
}
