/* Payloads that are too long for a frame. On one host the receiver copies them out of the sender's
 * memory. Otherwise they are MPI messages between the two buffers, sent right behind their frame. */
#include "foundation/arch/core.h"
#include "rank/channel/link_parts.h"

#include <stdlib.h>
#include <string.h>

#define PIECE_BYTES ((uint32_t)1 << 30)  /* one MPI count is an int */
#define PULL_MAX    ((uint64_t)64 << 20) /* of a payload that is copied at once: nothing else is done meanwhile */
#define PIECES_MAX  2                    /* behind a frame; more cost more than one message with a handshake */

#define UNPACKED_BYTES ((size_t)128 << 10) /* are pulled at a time for a copier */

#define NEAR_BEFORE 32 /* bytes around a page boundary; see near_page_start */
#define NEAR_AFTER  128

typedef enum transfer_state {
    TRANSFER_NEVER,    /* its peer has failed; also cairn_transfer_pending */
    TRANSFER_MPI,      /* MPI has its requests */
    TRANSFER_TRAIN,    /* link_pieces.c carries it */
    TRANSFER_UNPACKED, /* a copier has got all of it */
    TRANSFER_OFFERED,  /* the peer is to copy it; in cairn_link.offers */
    TRANSFER_PULLABLE, /* left in the peer's memory */
    TRANSFER_UNPOSTED  /* left with MPI */
} transfer_state;

struct cairn_transfer {
    transfer_state state;
    link_peer *peer;
    int tag;
    announcement shape;
    uint32_t pieces, done; /* requests */
    lane_offer offer;
    train *train;                         /* with CAIRN_FLAG_PIECES; else NULL */
    struct cairn_transfer *older, *newer; /* offers */
    MPI_Request requests[];               /* those of one that is left are followed by its lead */
};

static announcement in_one_piece(size_t bytes)
{
    return (announcement){.bytes = bytes, .piece = PIECE_BYTES};
}

/* Linux copies a TCP message into a page of its own, often at the start and behind Open MPI's
 * header. On AMD's Zen 3 that copy is eight times slower if the target is 1 to 31 bytes further
 * into its page than the source, and large buffers begin just behind a page boundary. So the frame
 * takes the bytes of a payload that lie near the boundary. Returns how many. */
static uint32_t near_page_start(const void *data)
{
    const uint32_t offset = (uint32_t)(((uintptr_t)data + NEAR_BEFORE) % CAIRN_PAGE_BYTES);

    return offset < NEAR_BEFORE + NEAR_AFTER ? NEAR_BEFORE + NEAR_AFTER - offset : 0;
}

/* A payload of a few times the eager limit goes as eager messages, the first of which is its frame.
 * That saves the handshake, and on TCP the frame's own system call. */
static announcement shape_for(const link_peer *to, const void *data, size_t bytes)
{
    const uint32_t piece = to->payload_max - (uint32_t)sizeof(announcement);

    if (to->eager == 0 || to->first != NULL) {
        return in_one_piece(bytes);
    }
    if (bytes / piece > PIECES_MAX) {
        return (announcement){.bytes = bytes, .lead = near_page_start(data), .piece = PIECE_BYTES};
    }
    return (announcement){.bytes = bytes, .lead = (uint32_t)(bytes % piece), .piece = piece};
}

static cairn_transfer *new_transfer(link_peer *peer, int tag, announcement shape, size_t extra_bytes)
{
    const size_t pieces = (shape.bytes - shape.lead + shape.piece - 1) / shape.piece;
    cairn_transfer *transfer = malloc(sizeof *transfer + (pieces * sizeof(MPI_Request)) + extra_bytes);

    if (transfer != NULL) {
        *transfer = (cairn_transfer){.peer = peer, .tag = tag, .shape = shape, .pieces = (uint32_t)pieces};
    }
    return transfer;
}

static cairn_transfer *new_train(link_peer *peer, bool sends, size_t bytes)
{
    train *t = link_train_new(peer, sends, bytes);
    cairn_transfer *transfer = t != NULL ? malloc(sizeof *transfer) : NULL;

    if (transfer == NULL) {
        free(t);
        return NULL;
    }
    *transfer = (cairn_transfer){.state = TRANSFER_UNPOSTED, .peer = peer, .shape = in_one_piece(bytes), .train = t};
    return transfer;
}

/* Gives MPI all but the lead. A transfer whose peer has failed waits until that is lost. */
static void begin(cairn_link *link, cairn_transfer *transfer, void *data, bool sends)
{
    const announcement *shape = &transfer->shape;
    link_peer *peer = transfer->peer;
    bool is_possible = sends ? peer->takes : !peer->is_deaf;

    if (transfer->train != NULL) {
        transfer->state = TRANSFER_TRAIN;
        link_train_begin(link, transfer->train, data);
        return;
    }
    for (uint32_t i = 0; i < transfer->pieces && is_possible; i++) {
        const size_t at = shape->lead + ((size_t)i * shape->piece);
        const int bytes = (int)(shape->bytes - at < shape->piece ? shape->bytes - at : shape->piece);
        MPI_Request *request = &transfer->requests[i];
        char *piece = (char *)data + at;

        is_possible =
            (sends ? link_start_send(link, peer, piece, bytes, transfer->tag, false, request)
                   : MPI_Irecv(piece, bytes, MPI_BYTE, peer->rank, transfer->tag, link->comm, request)) == MPI_SUCCESS;
        if (sends) {
            peer->unmarked++;
        } else {
            link_note_answer(peer);
        }
    }
    transfer->state = is_possible ? TRANSFER_MPI : TRANSFER_NEVER;
    if (!is_possible) {
        link_fail(link, peer);
    } else if (peer->takes) {
        peer->transfers++;
        link->transfers++;
    }
}

static cairn_status begin_new(cairn_link *link, cairn_transfer *transfer, const void *data, bool sends,
                              cairn_transfer **out)
{
    if (transfer == NULL) {
        return CAIRN_E_NOMEM;
    }
    begin(link, transfer, (void *)(uintptr_t)data, sends);
    *out = transfer;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- sending */

cairn_status cairn_link_send_long(cairn_link *link, uint32_t to, const void *data, size_t bytes, cairn_transfer **out)
{
    return begin_new(link, new_transfer(link_peer_of(link, to), TAG_PAYLOAD, in_one_piece(bytes), 0), data, true, out);
}

static cairn_status offer(cairn_link *link, link_peer *to, cairn_envelope *e, const uint64_t *vector, const void *data,
                          cairn_transfer **out)
{
    cairn_transfer *transfer = new_transfer(to, TAG_REFUSED, in_one_piece((size_t)e->bytes), 0);

    if (transfer == NULL) {
        return CAIRN_E_NOMEM;
    }
    transfer->state = TRANSFER_OFFERED;
    transfer->offer = (lane_offer){.address = (uint64_t)(uintptr_t)data, .number = ++to->offered};
    transfer->older = link->offers;
    if (link->offers != NULL) {
        link->offers->newer = transfer;
    }
    link->offers = *out = transfer;
    e->flags |= CAIRN_FLAG_PULL;
    return cairn_link_send(link, to->number, e, vector, &transfer->offer);
}

static __attribute__((noinline)) cairn_status send_announced(cairn_link *link, link_peer *to, cairn_envelope e,
                                                             const uint64_t *vector, const void *data,
                                                             cairn_transfer **out)
{
    const announcement shape = shape_for(to, data, (size_t)e.bytes);

    e.flags |= CAIRN_FLAG_LONG;
    if (to->pulls && e.bytes <= PULL_MAX) {
        return offer(link, to, &e, vector, data, out);
    }
    const cairn_status status = to->out.lane != NULL ? cairn_link_send(link, to->number, &e, vector, NULL)
                                                     : link_send_announcement(link, to, &e, vector, &shape, data);

    return status != CAIRN_OK ? status : begin_new(link, new_transfer(to, TAG_ANNOUNCED, shape, 0), data, true, out);
}

cairn_status cairn_link_send_message(cairn_link *link, uint32_t to, const cairn_envelope *envelope,
                                     const uint64_t *vector, const void *data, cairn_transfer **out)
{
    link_peer *peer = link_peer_of(link, to);

    *out = NULL;
    if (envelope->bytes <= peer->payload_max) {
        return cairn_link_send(link, to, envelope, vector, data);
    }
    return send_announced(link, peer, *envelope, vector, data, out);
}

cairn_status cairn_link_send_pieces(cairn_link *link, uint32_t to, const cairn_envelope *envelope,
                                    const uint64_t *vector, cairn_copier *copier, cairn_transfer **out)
{
    cairn_envelope e = *envelope;

    e.flags |= CAIRN_FLAG_LONG | CAIRN_FLAG_PIECES;
    *out = NULL;
    const cairn_status status = cairn_link_send(link, to, &e, vector, NULL);
    cairn_transfer *transfer = status == CAIRN_OK ? new_train(link_peer_of(link, to), true, (size_t)e.bytes) : NULL;

    if (transfer != NULL && !link_train_use_copier(transfer->train, copier)) {
        free(transfer->train);
        free(transfer);
        transfer = NULL;
    }
    return status != CAIRN_OK ? status : begin_new(link, transfer, NULL, true, out);
}

static void withdraw(cairn_link *link, cairn_transfer *transfer)
{
    *(transfer->newer != NULL ? &transfer->newer->older : &link->offers) = transfer->older;
    if (transfer->older != NULL) {
        transfer->older->newer = transfer->newer;
    }
    transfer->state = TRANSFER_NEVER;
}

static bool is_copied(const cairn_transfer *transfer)
{
    return atomic_load_explicit(&transfer->peer->out.lane->copied, memory_order_acquire) >= transfer->offer.number;
}

void link_forget_offers(cairn_link *link, const link_peer *to)
{
    for (cairn_transfer *transfer = link->offers; transfer != NULL; transfer = transfer->older) {
        if (transfer->peer == to) {
            const bool is_done = is_copied(transfer);

            withdraw(link, transfer);
            transfer->state = is_done ? TRANSFER_MPI : TRANSFER_NEVER;
            transfer->done = transfer->pieces;
        }
    }
}

/* Oldest first, as the readers receive them. */
void link_resend_refused(cairn_link *link)
{
    cairn_transfer *transfer = link->offers;

    atomic_store(&link_bell(link)->refused, 0);
    for (; transfer != NULL; transfer = transfer->older) {
        transfer->peer->pulls = transfer->peer->pulls && !atomic_load(&transfer->peer->out.lane->refused);
        if (transfer->older == NULL) {
            break;
        }
    }
    for (; transfer != NULL; transfer = transfer->newer) {
        if (!transfer->peer->pulls && !is_copied(transfer)) {
            withdraw(link, transfer);
            begin(link, transfer, (void *)(uintptr_t)transfer->offer.address, true);
        }
    }
}

/* ---------------------------------------------------------------- receiving */

cairn_status cairn_link_receive_long(cairn_link *link, uint32_t from, void *data, size_t bytes, cairn_transfer **out)
{
    return begin_new(link, new_transfer(link_peer_of(link, from), TAG_PAYLOAD, in_one_piece(bytes), 0), data, false,
                     out);
}

static announcement shape_of(const link_peer *from, const cairn_frame *frame)
{
    return from->in.lane != NULL ? in_one_piece((size_t)frame->envelope->bytes) : *(const announcement *)frame->payload;
}

static const char *lead_of(const cairn_frame *frame)
{
    return (const char *)frame->payload + sizeof(announcement);
}

cairn_transfer *cairn_link_leave_announced(cairn_link *link, const cairn_frame *frame)
{
    if ((frame->envelope->flags & CAIRN_FLAG_PIECES) != 0) {
        return new_train(link->open_peer, false, (size_t)frame->envelope->bytes);
    }
    const bool is_offer = (frame->envelope->flags & CAIRN_FLAG_PULL) != 0;
    const announcement shape = shape_of(link->open_peer, frame);
    cairn_transfer *transfer = new_transfer(link->open_peer, is_offer ? TAG_REFUSED : TAG_ANNOUNCED, shape, shape.lead);

    if (transfer == NULL) {
        return NULL;
    }
    transfer->state = is_offer ? TRANSFER_PULLABLE : TRANSFER_UNPOSTED;
    if (is_offer) {
        memcpy(&transfer->offer, frame->payload, sizeof transfer->offer);
    }
    cairn_copy_payload((void *)&transfer->requests[transfer->pieces], lead_of(frame), shape.lead);
    return transfer;
}

static pulled pull_announced(const cairn_link *link, const cairn_frame *frame, void *data)
{
    lane_offer offered;

    memcpy(&offered, frame->payload, sizeof offered);
    return link_pull(link->open_peer, &offered, data, (size_t)frame->envelope->bytes);
}

bool cairn_link_pull_announced(const cairn_link *link, const cairn_frame *frame, void *data)
{
    return pull_announced(link, frame, data) == PULLED;
}

cairn_status cairn_link_receive_announced(cairn_link *link, const cairn_frame *frame, void *data, cairn_transfer **out)
{
    const announcement shape = shape_of(link->open_peer, frame);

    *out = NULL;
    if ((frame->envelope->flags & CAIRN_FLAG_PIECES) != 0) {
        return begin_new(link, cairn_link_leave_announced(link, frame), data, false, out);
    }
    if ((frame->envelope->flags & CAIRN_FLAG_PULL) == 0) {
        cairn_copy_payload(data, lead_of(frame), shape.lead);
        return begin_new(link, new_transfer(link->open_peer, TAG_ANNOUNCED, shape, 0), data, false, out);
    }
    const pulled outcome = pull_announced(link, frame, data);

    if (outcome == PULLED || outcome == PULL_FAILED) {
        return outcome == PULLED ? CAIRN_OK : CAIRN_E_MPI;
    }
    /* Of a sender that has ended nothing more is heard, as with MPI, until it is lost. */
    *out = outcome == PULL_GONE ? new_transfer(link->open_peer, TAG_REFUSED, shape, 0)
                                : cairn_link_leave_announced(link, frame);
    return *out == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

bool cairn_transfer_is_left(const cairn_transfer *transfer)
{
    return transfer->state >= TRANSFER_PULLABLE;
}

cairn_status cairn_transfer_pull(cairn_transfer *transfer, void *data)
{
    const pulled outcome = transfer->state == TRANSFER_UNPOSTED
                               ? PULL_REFUSED
                               : link_pull(transfer->peer, &transfer->offer, data, (size_t)transfer->shape.bytes);

    if (outcome == PULLED) {
        free(transfer);
        return CAIRN_OK;
    }
    if (outcome == PULL_REFUSED) {
        transfer->state = TRANSFER_UNPOSTED;
        return CAIRN_E_AGAIN;
    }
    transfer->state = TRANSFER_NEVER;
    return outcome == PULL_GONE ? CAIRN_E_PEER : CAIRN_E_MPI;
}

void cairn_transfer_receive(cairn_link *link, cairn_transfer *transfer, void *data)
{
    cairn_copy_payload(data, (const void *)&transfer->requests[transfer->pieces], transfer->shape.lead);
    begin(link, transfer, data, false);
}

/* Only the last piece tells the sender that its offer is copied. The offers before it are. */
static size_t pull_pieces(cairn_transfer *transfer, cairn_copier *copier)
{
    const size_t total = (size_t)transfer->shape.bytes;
    char *piece = malloc(UNPACKED_BYTES);
    size_t at = 0;

    while (piece != NULL && at < total) {
        const size_t bytes = total - at < UNPACKED_BYTES ? total - at : UNPACKED_BYTES;
        const lane_offer part = {.address = transfer->offer.address + at,
                                 .number = transfer->offer.number - (at + bytes < total)};

        if (link_pull(transfer->peer, &part, piece, bytes) != PULLED) {
            break;
        }
        copier->copy(copier, piece, bytes);
        at += bytes;
    }
    free(piece);
    transfer->state = at == total ? TRANSFER_UNPACKED : transfer->state;
    return at;
}

size_t cairn_transfer_unpack(cairn_link *link, cairn_transfer *transfer, cairn_copier *copier)
{
    if (transfer->state == TRANSFER_PULLABLE) {
        return pull_pieces(transfer, copier);
    }
    if (transfer->train == NULL || !link_train_use_copier(transfer->train, copier)) {
        return 0;
    }
    begin(link, transfer, NULL, false);
    return (size_t)transfer->shape.bytes;
}

/* ---------------------------------------------------------------- completion */

cairn_transfer *cairn_transfer_pending(void)
{
    static cairn_transfer pending;

    return &pending;
}

static bool has_mpi_finished(cairn_link *link, cairn_transfer *transfer)
{
    link_peer *peer = transfer->peer;

    for (int done = 1; transfer->done < transfer->pieces; transfer->done++) {
        if (MPI_Test(&transfer->requests[transfer->done], &done, MPI_STATUS_IGNORE) != MPI_SUCCESS) {
            transfer->state = TRANSFER_NEVER;
            link_fail(link, peer);
            return false;
        }
        if (!done) {
            return false;
        }
    }
    if (peer->transfers > 0) {
        peer->transfers--;
        link->transfers--;
    }
    return true;
}

bool cairn_transfer_done(cairn_link *link, cairn_transfer *transfer)
{
    if (transfer->state == TRANSFER_OFFERED && is_copied(transfer)) {
        withdraw(link, transfer);
    } else if (transfer->state == TRANSFER_MPI) {
        if (!has_mpi_finished(link, transfer)) {
            return false;
        }
    } else if (transfer->state == TRANSFER_TRAIN) {
        if (!link_train_done(link, transfer->train)) {
            return false;
        }
    } else if (transfer->state != TRANSFER_UNPACKED) {
        link_heed_refusals(link);
        return false;
    }
    free(transfer);
    return true;
}
