/* Frames come in, from lanes and from rings of persistent receives. */
#include "channel/link_parts.h"

#define POLLS_A_PUSH 256 /* of lanes, in vain: then MPI may do what it has to */

/* Post the consumed slots again, oldest first, so that the ring's order stays the order of matching. */
static void repost(cairn_link *link, ring *r)
{
    while (r->unposted > 0) {
        uint32_t index = (r->head + link->depth - r->unposted) % link->depth;

        MPI_Start(&r->requests[index]);
        r->unposted--;
    }
}

static void open_frame(const cairn_link *link, uint32_t from, cairn_frame *frame)
{
    const ring *r = &link->rings[from];
    const char *bytes = link_slot(link, r, r->head);

    frame->from = from;
    frame->envelope = (const cairn_envelope *)(const void *)bytes;
    frame->vector = link->vector_bytes == 0 ? NULL : (const uint64_t *)(const void *)(bytes + sizeof(cairn_envelope));
    frame->payload = bytes + sizeof(cairn_envelope) + link->vector_bytes;
}

/* Bytes of a frame behind its envelope. */
static size_t rest_of(const cairn_link *link, const cairn_envelope *e)
{
    return link->vector_bytes + link_bytes_within(e);
}

static inline __attribute__((always_inline)) bool poll_lane(const cairn_link *link, uint32_t from, cairn_frame *frame)
{
    const lane_end *reader = &link->rings[from].lane;
    const lane_line *line = lane_look(reader);
    const char *rest;

    if (line == NULL) {
        return false;
    }
    rest = lane_rest(reader, line, rest_of(link, &line->envelope));
    frame->from = from;
    frame->envelope = &line->envelope;
    frame->vector = link->vector_bytes == 0 ? NULL : (const uint64_t *)(const void *)rest;
    frame->payload = rest + link->vector_bytes;
    return true;
}

bool cairn_link_poll(cairn_link *link, uint32_t from, cairn_frame *frame)
{
    ring *r = &link->rings[from];
    int done = 0;

    if (r->lane.lane != NULL) {
        if (poll_lane(link, from, frame)) {
            return true;
        }
        if (__builtin_expect(link->crowded, 0)) {
            link_fill_lanes(link);
        }
        return false;
    }
    if (r->requests == NULL) {
        return false; /* this process, or a lost one */
    }
    if (r->unposted > link->depth / 2) {
        repost(link, r);
    }
    MPI_Test(&r->requests[r->head], &done, MPI_STATUS_IGNORE);
    if (!done) {
        repost(link, r);
        if (link->busy_sends != NULL) {
            link_reap_sends(link);
        }
        return false;
    }
    open_frame(link, from, frame);
    return true;
}

/* Lanes are asked in turn. */
static bool poll_lanes(cairn_link *link, cairn_frame *frame)
{
    for (uint32_t i = 0; i < link->near_top; i++) {
        const uint32_t from = link->turn + i < link->near_top ? link->turn + i : link->turn + i - link->near_top;

        if (link->rings[from].lane.lane != NULL && poll_lane(link, from, frame)) {
            link->turn = from + 1 < link->near_top ? from + 1 : 0;
            return true;
        }
    }
    if (link->crowded) {
        link_fill_lanes(link);
    }
    return false;
}

static bool poll_rings(cairn_link *link, cairn_frame *frame)
{
    int index = MPI_UNDEFINED;
    int done = 0;

    MPI_Testany((int)link->top, link->heads, &index, &done, MPI_STATUS_IGNORE);
    if (!done || index == MPI_UNDEFINED) {
        for (uint32_t i = 0; i < link->top; i++) {
            if (link->rings[i].unposted > 0) {
                repost(link, &link->rings[i]);
            }
        }
        if (link->busy_sends != NULL) {
            link_reap_sends(link);
        }
        return false;
    }
    open_frame(link, (uint32_t)index, frame);
    return true;
}

/* MPI carries long payloads on in its calls alone. */
static void push_mpi(cairn_link *link)
{
    int done;

    if (link->transfers > 0 || ++link->polls % POLLS_A_PUSH == 0) {
        MPI_Test(&link->pulse, &done, MPI_STATUS_IGNORE);
    }
}

bool cairn_link_poll_any(cairn_link *link, cairn_frame *frame)
{
    const bool rings_first = link->top > 0 && ++link->polls % 2 == 0; /* neither kind keeps the other waiting */

    if (link->offers != NULL) {
        link_heed_refusals(link);
    }
    if (rings_first && poll_rings(link, frame)) {
        return true;
    }
    if (link->near_top > 0 && poll_lanes(link, frame)) {
        return true;
    }
    if (link->top == 0) {
        push_mpi(link);
        return false;
    }
    return !rings_first && poll_rings(link, frame);
}

void cairn_link_consume(cairn_link *link, const cairn_frame *frame)
{
    ring *r = &link->rings[frame->from];

    if (r->lane.lane != NULL) {
        lane_take(&r->lane, rest_of(link, frame->envelope));
        return;
    }
    r->head = (r->head + 1) % link->depth;
    r->unposted++;
    if (r->unposted == link->depth) {
        repost(link, r);
    }
    link->heads[frame->from] = r->requests[r->head];
}
