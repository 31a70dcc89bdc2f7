/* Payloads that are too long for a frame. */
#include "channel/link_parts.h"

#include <stdlib.h>
#include <string.h>

/* One MPI count is an int: longer payloads go in pieces. */
#define PIECE_BYTES ((size_t)1 << 30)
#define PULL_MAX    ((uint64_t)64 << 20) /* of a payload that is copied at once: nothing else is done meanwhile */

struct cairn_transfer {
    uint32_t pieces;  /* of MPI's; 0: an offer */
    const lane *lane; /* where the reader says what it has copied. NULL: it will never be done */
    uint64_t number;
    lane_offer offer; /* of another process, `from`, that was left there. number 0: none */
    uint32_t from;
    size_t bytes;
    const void *data; /* of this process's own offer; NULL: it is not in cairn_link.offers */
    struct cairn_transfer *older, *newer;
    MPI_Request requests[];
};

static cairn_transfer *new_transfer(size_t bytes)
{
    size_t pieces = (bytes + PIECE_BYTES - 1) / PIECE_BYTES;
    cairn_transfer *transfer = malloc(sizeof *transfer + (pieces > 0 ? pieces : 1) * sizeof(MPI_Request));

    if (transfer != NULL) {
        *transfer = (cairn_transfer){.pieces = (uint32_t)pieces};
    }
    return transfer;
}

static int piece_bytes(size_t bytes, uint32_t piece)
{
    size_t left = bytes - (size_t)piece * PIECE_BYTES;

    return (int)(left < PIECE_BYTES ? left : PIECE_BYTES);
}

cairn_status cairn_link_send_long(cairn_link *link, uint32_t to, const void *data, size_t bytes, cairn_transfer **out)
{
    cairn_transfer *transfer = new_transfer(bytes);

    if (transfer == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < transfer->pieces; i++) {
        if (MPI_Isend((const char *)data + (size_t)i * PIECE_BYTES, piece_bytes(bytes, i), MPI_BYTE,
                      link->outlets[to].rank, TAG_PAYLOAD, link->outlets[to].comm,
                      &transfer->requests[i]) != MPI_SUCCESS) {
            return CAIRN_E_MPI;
        }
    }
    link->transfers++;
    *out = transfer;
    return CAIRN_OK;
}

cairn_status cairn_link_receive_long(cairn_link *link, uint32_t from, void *data, size_t bytes, cairn_transfer **out)
{
    cairn_transfer *transfer = new_transfer(bytes);

    if (transfer == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < transfer->pieces; i++) {
        if (MPI_Irecv((char *)data + (size_t)i * PIECE_BYTES, piece_bytes(bytes, i), MPI_BYTE, link->outlets[from].rank,
                      TAG_PAYLOAD, link->outlets[from].comm, &transfer->requests[i]) != MPI_SUCCESS) {
            return CAIRN_E_MPI;
        }
    }
    link->transfers++;
    *out = transfer;
    return CAIRN_OK;
}

bool cairn_link_lends(const cairn_link *link, uint32_t to, size_t bytes)
{
    return link->outlets[to].pulls && bytes <= PULL_MAX;
}

cairn_status cairn_link_send_announced(cairn_link *link, uint32_t to, const cairn_envelope *envelope,
                                       const uint64_t *vector, const void *data, cairn_transfer **out)
{
    outlet *o = &link->outlets[to];
    cairn_envelope e = *envelope;
    lane_offer offer;
    cairn_status status;

    e.flags |= CAIRN_FLAG_LONG;
    if (!cairn_link_lends(link, to, (size_t)e.bytes)) {
        status = cairn_link_send(link, to, &e, vector, NULL);
        return status != CAIRN_OK ? status : cairn_link_send_long(link, to, data, (size_t)e.bytes, out);
    }
    *out = new_transfer(0);
    if (*out == NULL) {
        return CAIRN_E_NOMEM;
    }
    offer = (lane_offer){.address = (uint64_t)(uintptr_t)data, .number = ++o->offered};
    (*out)->lane = o->lane.lane;
    (*out)->number = offer.number;
    (*out)->data = data;
    (*out)->bytes = (size_t)e.bytes;
    (*out)->older = link->offers;
    if (link->offers != NULL) {
        link->offers->newer = *out;
    }
    link->offers = *out;
    e.flags |= CAIRN_FLAG_PULL;
    return cairn_link_send(link, to, &e, vector, &offer);
}

static void unlist(cairn_link *link, cairn_transfer *transfer)
{
    if (transfer->data != NULL) {
        *(transfer->newer != NULL ? &transfer->newer->older : &link->offers) = transfer->older;
        if (transfer->older != NULL) {
            transfer->older->newer = transfer->newer;
        }
        transfer->data = NULL;
    }
}

void link_forget_offers(cairn_link *link, const lane *to)
{
    for (cairn_transfer *transfer = link->offers; transfer != NULL; transfer = transfer->older) {
        if (transfer->lane == to) {
            unlist(link, transfer);
        }
    }
}

/* Oldest first, as the reader receives them. If MPI fails, the send runs into its timeout. */
static void resend_to(cairn_link *link, const outlet *o)
{
    cairn_transfer *transfer = link->offers;

    while (transfer != NULL && transfer->older != NULL) {
        transfer = transfer->older;
    }
    for (; transfer != NULL; transfer = transfer->newer) {
        if (transfer->lane == o->lane.lane && atomic_load(&o->lane.lane->copied) < transfer->number &&
            MPI_Isend(transfer->data, (int)transfer->bytes, MPI_BYTE, o->rank, TAG_REFUSED, o->comm,
                      &transfer->requests[0]) == MPI_SUCCESS) {
            unlist(link, transfer);
            transfer->pieces = 1;
            link->transfers++;
        }
    }
}

void link_resend_refused(cairn_link *link)
{
    atomic_store(&link_bell(link)->refused, 0);
    for (uint32_t i = 0; i < link->count; i++) {
        outlet *o = &link->outlets[i];

        if (o->pulls && atomic_load(&o->lane.lane->refused)) {
            o->pulls = false;
            resend_to(link, o);
        }
    }
}

static pulled pull_announced(const cairn_link *link, const cairn_frame *frame, void *data)
{
    lane_offer offer;

    memcpy(&offer, frame->payload, sizeof offer);
    return link_pull(link, frame->from, &offer, data, (size_t)frame->envelope->bytes);
}

bool cairn_link_pull_announced(const cairn_link *link, const cairn_frame *frame, void *data)
{
    return pull_announced(link, frame, data) == PULLED;
}

cairn_status cairn_link_receive_announced(cairn_link *link, const cairn_frame *frame, void *data, cairn_transfer **out)
{
    const size_t bytes = (size_t)frame->envelope->bytes;

    *out = NULL;
    if ((frame->envelope->flags & CAIRN_FLAG_PULL) == 0) {
        return cairn_link_receive_long(link, frame->from, data, bytes, out);
    }
    switch (pull_announced(link, frame, data)) {
    case PULLED:
        return CAIRN_OK;
    case PULL_GONE:
        *out = new_transfer(0); /* as MPI has it: nothing more is heard of it, until the process is lost */
        return *out == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
    case PULL_REFUSED:
        *out = cairn_link_leave_announced(frame);
        return *out == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
    case PULL_FAILED:
        break;
    }
    return CAIRN_E_MPI;
}

cairn_transfer *cairn_link_leave_announced(const cairn_frame *frame)
{
    cairn_transfer *transfer = new_transfer(0);

    if (transfer != NULL) {
        memcpy(&transfer->offer, frame->payload, sizeof transfer->offer);
        transfer->from = frame->from;
        transfer->bytes = (size_t)frame->envelope->bytes;
    }
    return transfer;
}

bool cairn_transfer_is_left(const cairn_transfer *transfer)
{
    return transfer->offer.number != 0;
}

cairn_status cairn_transfer_pull(const cairn_link *link, cairn_transfer *transfer, void *data)
{
    const pulled outcome = link_pull(link, transfer->from, &transfer->offer, data, transfer->bytes);

    if (outcome == PULLED) {
        free(transfer);
        return CAIRN_OK;
    }
    transfer->offer.number = 0;
    if (outcome == PULL_REFUSED) {
        return CAIRN_E_AGAIN;
    }
    return outcome == PULL_GONE ? CAIRN_E_PEER : CAIRN_E_MPI;
}

cairn_status cairn_transfer_receive(cairn_link *link, cairn_transfer *transfer, void *data)
{
    const outlet *o = &link->outlets[transfer->from];

    if (MPI_Irecv(data, (int)transfer->bytes, MPI_BYTE, o->rank, TAG_REFUSED, o->comm, &transfer->requests[0]) !=
        MPI_SUCCESS) {
        return CAIRN_E_MPI;
    }
    transfer->pieces = 1;
    link->transfers++;
    return CAIRN_OK;
}

cairn_transfer *cairn_transfer_pending(void)
{
    static cairn_transfer pending;

    return &pending;
}

bool cairn_transfer_done(cairn_link *link, cairn_transfer *transfer)
{
    int done = 0;

    if (transfer->pieces == 0) {
        if (transfer->lane == NULL ||
            atomic_load_explicit(&transfer->lane->copied, memory_order_acquire) < transfer->number) {
            link_heed_refusals(link);
            return false;
        }
        unlist(link, transfer);
        free(transfer);
        return true;
    }
    if (transfer->pieces == 1) {
        MPI_Test(&transfer->requests[0], &done, MPI_STATUS_IGNORE);
    } else {
        MPI_Testall((int)transfer->pieces, transfer->requests, &done, MPI_STATUSES_IGNORE);
    }
    if (done) {
        free(transfer);
        link->transfers--;
    }
    return done != 0;
}
