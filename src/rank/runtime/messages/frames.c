/* Frames between the runtimes of the ranks, as opposed to the job's own messages. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/base/array.h"
#include "protocols/spanning/spanning.h"
#include "rank/channel/fragment.h"

#include <string.h>

/* A frame of CAIRN_KIND_SPREAD has the envelope of the frame in it. This precedes the payload. */
typedef struct spread_header {
    spanning_range subtree; /* the receiver passes it on to these peers */
    uint32_t origin, kind;
} spread_header;

/* A frame that is too long for the link travels as frames of CAIRN_KIND_PIECE. Each has the
 * envelope of the whole, and this before its bytes. */
typedef struct piece_header {
    uint64_t offset, total;
    uint64_t kind;
} piece_header;

/* A long frame of which only some pieces have come. */
typedef struct partial_frame {
    uint32_t from;
    cairn_pack payload;
} partial_frame;

typedef struct spreading {
    const cairn_envelope *envelope;
    const uint64_t *vector;
    spread_header *header; /* the payload follows it */
    cairn_status first_failure;
} spreading;

static cairn_envelope envelope_of(const cairn_process *p, const cairn_outgoing *frame)
{
    return (cairn_envelope){.lamport = p->lamport,
                            .sequence = frame->number,
                            .bytes = frame->bytes,
                            .incarnation = p->incarnation,
                            .tag = frame->tag,
                            .kind = (uint8_t)frame->kind,
                            .flags = runtime_of(p)->is_routine ? CAIRN_FLAG_ROUTINE : 0,
                            .vector = (uint16_t)(p->vector != NULL ? p->count : 0),
                            .magic = CAIRN_MAGIC};
}

static const uint64_t *vector_of(const cairn_process *p, const cairn_outgoing *frame)
{
    return frame->vector != NULL ? frame->vector : p->vector;
}

static cairn_status send_any_length(cairn_process *p, uint32_t to, const cairn_envelope *whole, const uint64_t *vector,
                                    const void *payload)
{
    const size_t max = cairn_link_frame_max(p->link);

    if (runtime_of(p)->is_parting && whole->kind != CAIRN_KIND_SPREAD &&
        (whole->kind != CAIRN_KIND_CONTROL || (whole->tag != CONTROL_LEAVING && whole->tag != CONTROL_END))) {
        return CAIRN_OK;
    }
    if ((whole->flags & CAIRN_FLAG_ROUTINE) == 0 && whole->kind != CAIRN_KIND_FLOW) {
        cairn_note_need(p); /* for the reply */
    }
    if (whole->bytes <= max) {
        return cairn_link_send(p->link, to, whole, vector, payload);
    }
    const size_t step = max - sizeof(piece_header);
    piece_header *piece = malloc(max);
    cairn_envelope e = *whole;
    cairn_status status = piece == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    e.kind = CAIRN_KIND_PIECE;
    for (size_t offset = 0; offset < whole->bytes && status == CAIRN_OK; offset += step) {
        const size_t bytes = whole->bytes - offset < step ? (size_t)whole->bytes - offset : step;

        *piece = (piece_header){.offset = offset, .total = whole->bytes, .kind = whole->kind};
        memcpy(piece + 1, (const char *)payload + offset, bytes);
        e.bytes = sizeof *piece + bytes;
        status = cairn_link_send(p->link, to, &e, vector, piece);
    }
    free(piece);
    return status;
}

/* NULL: no memory. */
static partial_frame *partial_frame_of(runtime *own, uint32_t from)
{
    for (uint32_t i = 0; i < own->partial_count; i++) {
        if (own->partials[i].from == from) {
            return &own->partials[i];
        }
    }
    partial_frame *added = CAIRN_APPEND(own->partials, own->partial_count, own->partial_capacity);

    if (added != NULL) {
        *added = (partial_frame){.from = from};
    }
    return added;
}

void *cairn_piece_take(cairn_process *p, const cairn_frame *frame, cairn_envelope *whole)
{
    runtime *own = runtime_of(p);
    const piece_header *piece = frame->payload;
    partial_frame *partial = partial_frame_of(own, frame->from);

    if (partial != NULL && piece->offset == 0) { /* a failed rank may have left one unfinished */
        partial->payload.bytes = 0;
    }
    if (partial != NULL && piece->offset == partial->payload.bytes) {
        cairn_pack_bytes(&partial->payload, piece + 1, (size_t)frame->envelope->bytes - sizeof *piece);
    }
    if (partial == NULL || !cairn_pack_ok(&partial->payload)) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "a message of rank %u", frame->from);
        return NULL;
    }
    if (partial->payload.bytes != piece->total) {
        return NULL;
    }
    void *payload = partial->payload.data;

    *partial = own->partials[--own->partial_count];
    *whole = *frame->envelope;
    whole->kind = (uint8_t)piece->kind;
    whole->bytes = piece->total;
    return payload;
}

void cairn_pieces_free(cairn_process *p)
{
    const runtime *own = runtime_of(p);

    for (uint32_t i = 0; i < own->partial_count; i++) {
        free(own->partials[i].payload.data);
    }
    free(own->partials);
}

static cairn_status send_to_peer(cairn_process *p, uint32_t to, const cairn_outgoing *frame)
{
    const cairn_envelope e = envelope_of(p, frame);

    if (to == p->self || to >= p->peers) {
        return CAIRN_OK;
    }
    return send_any_length(p, to, &e, vector_of(p, frame), frame->payload);
}

static cairn_status send_to_each(cairn_process *p, uint32_t count, const cairn_outgoing *frame)
{
    cairn_status first_failure = CAIRN_OK;

    for (uint32_t to = 0; to < count; to++) {
        const cairn_status status = send_to_peer(p, to, frame);

        first_failure = first_failure == CAIRN_OK ? status : first_failure;
    }
    return first_failure;
}

/* Sends to the root of a subtree, or to its branches if that peer is not to get the frame. Each
 * sender divides only the range that it was given, so ranks need not agree on which are lost. */
// NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
static void spread(cairn_process *p, spreading *s, spanning_range subtree)
{
    const uint32_t root = subtree.begin;

    if (root == subtree.end) {
        return;
    }
    if (root != p->self && root != s->header->origin && cairn_link_takes(p->link, root)) {
        s->header->subtree = subtree;
        const cairn_status status = send_any_length(p, root, s->envelope, s->vector, s->header);

        s->first_failure = s->first_failure == CAIRN_OK ? status : s->first_failure;
        return;
    }
    for (uint32_t i = 0; i < SPANNING_FANOUT; i++) {
        spread(p, s, spanning_branch(subtree, SPANNING_FANOUT, i));
    }
}

/* The spares have a tree of their own, so that both kinds of frames use the same links. */
static cairn_status begin_spread(cairn_process *p, uint32_t count, const cairn_outgoing *frame)
{
    cairn_envelope e = envelope_of(p, frame);
    spreading s = {.envelope = &e, .vector = vector_of(p, frame), .header = malloc(sizeof *s.header + frame->bytes)};

    if (s.header == NULL) {
        return CAIRN_E_NOMEM;
    }
    *s.header = (spread_header){.origin = p->self, .kind = frame->kind};
    if (frame->bytes > 0) {
        memcpy(s.header + 1, frame->payload, frame->bytes);
    }
    e.kind = CAIRN_KIND_SPREAD;
    e.bytes += sizeof *s.header;
    spread(p, &s, (spanning_range){0, p->count});
    spread(p, &s, (spanning_range){p->count, count});
    free(s.header);
    return s.first_failure;
}

cairn_frame cairn_spread_unpack(cairn_process *p, const cairn_frame *frame, cairn_envelope *envelope)
{
    const spread_header *header = frame->payload;
    const size_t bytes = (size_t)frame->envelope->bytes;
    spreading s = {.envelope = frame->envelope, .vector = frame->vector, .header = malloc(bytes)};

    if (s.header != NULL) {
        memcpy(s.header, header, bytes);
        for (uint32_t i = 0; i < SPANNING_FANOUT; i++) {
            spread(p, &s, spanning_branch(header->subtree, SPANNING_FANOUT, i));
        }
    }
    if (s.header == NULL || s.first_failure != CAIRN_OK) {
        cairn_set_fatal(p, s.header == NULL ? CAIRN_E_NOMEM : s.first_failure, "passing on a message of rank %u",
                        header->origin);
    }
    free(s.header);
    *envelope = *frame->envelope;
    envelope->kind = (uint8_t)header->kind;
    envelope->bytes -= sizeof *header;
    return (cairn_frame){.from = header->origin, .envelope = envelope, .vector = frame->vector, .payload = header + 1};
}

cairn_status cairn_send_frame(cairn_process *p, uint32_t to, const cairn_outgoing *frame)
{
    switch (to) {
    case CAIRN_TO_ALL:
        return send_to_each(p, p->peers, frame);
    case CAIRN_TO_PROCESSES:
        return send_to_each(p, p->count, frame);
    case CAIRN_SPREAD_ALL:
        return begin_spread(p, p->peers, frame);
    case CAIRN_SPREAD_PROCESSES:
        return begin_spread(p, p->count, frame);
    default:
        return send_to_peer(p, to, frame);
    }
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
