/* Frames come in through MPI.
 *
 * No receive names MPI_ANY_SOURCE. A sender that dies in the middle of a frame would keep such a
 * receive for ever, and some transports look at every rank each time that one is posted. Instead a
 * matched probe finds the frames that no receive is posted for. A peer that keeps sending gets
 * slots: persistent receives of its own, as many as its frames come in a row. The slots of all peers
 * are bounded, and the peer that was quiet for longest gives its slots up.
 *
 * A probe finds a frame only when all posted slots of its sender are matched. So the receipts of a
 * peer, slots and probed ones, are in the order of its frames, and a dead peer blocks only its own. */
#include "rank/channel/link_parts.h"
#include "rank/channel/link_shortcuts.h"

#include <stdlib.h>

#define WIRE_BYTES_MIN   (sizeof(cairn_envelope) - ENVELOPE_UNSENT)
#define SLOTS_MAX        CAIRN_LINK_RECEIVES_MAX
#define SLOTS_FOR_BURSTS 48 /* from so many on, no peer gets more than one */
#define BURST_MAX        32
#define PROBED_MAX       4  /* frames of a peer before it gets a slot */
#define TESTS_A_PROBE    32 /* while frames keep coming into slots */
/* Between two probes for any source, so that these take a small share of a wait. */
#define PROBE_SECONDS        1e-6
#define PROBE_SECONDS_A_RANK 10e-9

static char *wire_of(receipt *r)
{
    return (char *)&r->envelope + ENVELOPE_UNSENT;
}

static receipt *new_receipt(size_t wire_bytes)
{
    return malloc(offsetof(receipt, envelope) + ENVELOPE_UNSENT + wire_bytes);
}

/* MPI has completed it, or never got it. */
static void free_receipt(receipt *r)
{
    if (r->kind != RECEIPT_PROBED) {
        (void)MPI_Request_free(&r->request);
    }
    free(r);
}

static inline void append(cairn_link *link, link_peer *peer, receipt *r)
{
    r->next = NULL;
    if (peer->receipts++ == 0) {
        peer->oldest = r;
        peer->head_at = link->head_count++;
        link->heard[peer->head_at] = peer;
        link->heads[peer->head_at] = r->request;
    } else {
        peer->newest->next = r;
    }
    peer->newest = r;
}

static inline void remove_head(cairn_link *link, const link_peer *peer)
{
    const uint32_t last = --link->head_count;

    link->heads[peer->head_at] = link->heads[last];
    link->heard[peer->head_at] = link->heard[last];
    link->heard[last]->head_at = peer->head_at;
}

static inline receipt *take_oldest(cairn_link *link, link_peer *peer)
{
    receipt *r = peer->oldest;

    peer->oldest = r->next;
    if (--peer->receipts == 0) {
        remove_head(link, peer);
    } else {
        link->heads[peer->head_at] = peer->oldest->request;
    }
    return r;
}

/* ---------------------------------------------------------------- slots */

static void free_idle_slots(cairn_link *link, link_peer *peer)
{
    while (peer->idle != NULL) {
        receipt *r = peer->idle;

        peer->idle = r->next;
        free_receipt(r);
    }
    link->slots -= peer->slots;
    peer->slots = peer->probed = peer->burst = 0;
}

void link_forget_receipts(cairn_link *link, link_peer *peer)
{
    free_idle_slots(link, peer);
    if (peer->receipts > 0) {
        remove_head(link, peer);
    }
    peer->oldest = NULL;
    peer->receipts = 0;
    peer->is_deaf = true;
    if (link->kept_peer == peer) {
        link->kept = NULL;
        link->kept_peer = NULL;
    }
}

static void receive_failed(cairn_link *link, link_peer *peer)
{
    link_fail(link, peer);
    link_forget_receipts(link, peer);
}

/* The cancelled slots stay among the receipts, since a frame may have been matched already. */
static void evict(cairn_link *link, link_peer *peer)
{
    free_idle_slots(link, peer);
    if (link->kept_peer == peer && link->kept->kind == RECEIPT_SLOT) {
        link->kept->kind = RECEIPT_EVICTED;
    }
    for (receipt *r = peer->oldest; r != NULL; r = r->next) {
        if (r->kind == RECEIPT_SLOT) {
            r->kind = RECEIPT_EVICTED;
            (void)MPI_Cancel(&r->request);
        }
    }
}

static void evict_quietest(cairn_link *link)
{
    link_peer *quietest = NULL;

    for (uint32_t i = 0; i < link->head_count; i++) {
        link_peer *peer = link->heard[i];

        if (peer->slots > 0 && (quietest == NULL || peer->used_at < quietest->used_at)) {
            quietest = peer;
        }
    }
    if (quietest != NULL) {
        evict(link, quietest);
    }
}

/* Most of a slot is address space that only the long frames of TCP touch. */
static bool add_slot(cairn_link *link, link_peer *peer)
{
    const size_t bytes = link->frame_bytes + FRAME_BYTES_MAX;
    receipt *r = new_receipt(bytes);

    if (r == NULL || MPI_Recv_init(wire_of(r), (int)bytes, MPI_BYTE, peer->rank, TAG_FRAME, link->comm, &r->request) !=
                         MPI_SUCCESS) {
        free(r);
        return false;
    }
    r->kind = RECEIPT_SLOT;
    r->next = peer->idle;
    peer->idle = r;
    peer->slots++;
    link->slots++;
    return true;
}

static __attribute__((noinline)) bool earns_slot(cairn_link *link, link_peer *peer)
{
    if (peer->slots > 0) {
        return link->slots < SLOTS_FOR_BURSTS && add_slot(link, peer);
    }
    if (peer->probed < PROBED_MAX) {
        return false;
    }
    if (link->slots >= SLOTS_MAX) {
        evict_quietest(link);
    }
    return link->slots < SLOTS_MAX && add_slot(link, peer);
}

/* The slot that was used last is posted first, so that its memory is in the cache. */
static inline void post_slots(cairn_link *link, link_peer *peer)
{
    const uint32_t burst = peer->streak > peer->burst ? peer->streak : peer->burst;
    const uint32_t wanted = burst < BURST_MAX ? burst : BURST_MAX;

    while ((peer->receipts == 0 || peer->receipts < wanted) && (peer->idle != NULL || earns_slot(link, peer))) {
        receipt *r = peer->idle;

        peer->idle = r->next;
        r->envelope.magic = 0;
        if (MPI_Start(&r->request) != MPI_SUCCESS) {
            receive_failed(link, peer);
            return;
        }
        append(link, peer, r);
    }
}

/* ---------------------------------------------------------------- probes */

/* A frame of a peer that is lost stays with MPI. */
static void receive_probed(cairn_link *link, MPI_Message *message, const MPI_Status *status)
{
    link_peer *peer = link_peer_of_rank(link, (uint32_t)status->MPI_SOURCE);

    if (peer->is_deaf) {
        return;
    }
    const size_t bytes = link_received_bytes(status);
    receipt *r = new_receipt(bytes);

    if (r == NULL || MPI_Imrecv(wire_of(r), (int)bytes, MPI_BYTE, message, &r->request) != MPI_SUCCESS) {
        free(r);
        receive_failed(link, peer);
        return;
    }
    r->kind = RECEIPT_PROBED;
    peer->probed++;
    append(link, peer, r);
}

/* peer NULL: any. */
static bool probe(cairn_link *link, link_peer *peer)
{
    MPI_Message message;
    MPI_Status status;
    int found = 0;

    if (MPI_Improbe(peer != NULL ? peer->rank : MPI_ANY_SOURCE, TAG_FRAME, link->comm, &found, &message, &status) !=
        MPI_SUCCESS) {
        if (peer != NULL) {
            receive_failed(link, peer);
        } else {
            link_acknowledge_failures(link);
        }
        return false;
    }
    if (found) {
        receive_probed(link, &message, &status);
    }
    return found != 0;
}

/* Returns whether it has probed. */
static bool probe_any_if_due(cairn_link *link)
{
    if (!link->probes) {
        return false;
    }
    const double now = cairn_monotonic();

    if (now < link->probe_at) {
        return false;
    }
    if (!probe(link, NULL)) {
        link->probe_at = now + PROBE_SECONDS + (link->transport.scans_ranks ? link->count * PROBE_SECONDS_A_RANK : 0);
    }
    return true;
}

/* ---------------------------------------------------------------- frames */

static inline void describe(cairn_link *link, link_peer *peer, receipt *r, cairn_frame *frame)
{
    const char *rest = (const char *)(r + 1);

    frame->from = peer->number;
    frame->envelope = &r->envelope;
    frame->vector = link->vector_bytes == 0 ? NULL : (const uint64_t *)(const void *)rest;
    frame->payload = rest + link->vector_bytes;
    link->open_peer = peer;
    link->open_receipt = r;
}

/* The oldest receipt of this peer is complete. false: it has no frame. */
static inline __attribute__((always_inline)) bool open_frame(cairn_link *link, link_peer *peer,
                                                             const MPI_Status *status, cairn_frame *frame)
{
    receipt *r = take_oldest(link, peer);

    if (__builtin_expect(r->kind == RECEIPT_EVICTED && link_was_cancelled(status), 0)) {
        free_receipt(r);
        return false;
    }
    const size_t bytes = link_received_bytes(status);

    /* MPI_Testany of Open MPI does not return the error of a persistent request. */
    if (__builtin_expect(bytes < WIRE_BYTES_MIN || r->envelope.magic == 0, 0)) {
        receive_failed(link, peer);
        return false;
    }
    describe(link, peer, r, frame);
    if (__builtin_expect((r->envelope.flags & CAIRN_FLAG_LONG) != 0, 0)) {
        r->envelope.bytes = ((const announcement *)frame->payload)->bytes;
    } else {
        r->envelope.bytes = bytes - WIRE_BYTES_MIN - link->vector_bytes;
    }
    return true;
}

bool cairn_link_put_back(cairn_link *link)
{
    if (link->open_receipt != NULL) {
        if (link->kept != NULL) {
            return false;
        }
        link->kept = link->open_receipt;
        link->kept_peer = link->open_peer;
        link->open_receipt = NULL;
    }
    return true;
}

static bool open_kept(cairn_link *link, cairn_frame *frame)
{
    describe(link, link->kept_peer, link->kept, frame);
    link->kept = NULL;
    link->kept_peer = NULL;
    return true;
}

/* The slot is posted again at the next poll, so that this does not delay an answer to the frame. */
void link_release_receipt(cairn_link *link)
{
    link_peer *peer = link->open_peer;
    receipt *r = link->open_receipt;

    link->open_receipt = NULL;
    if (__builtin_expect(r->kind == RECEIPT_SLOT && !peer->is_deaf, 1)) {
        r->next = peer->idle;
        peer->idle = r;
    } else {
        free_receipt(r);
    }
    peer->streak++;
    peer->used_at = ++link->received;
    link_note_answer(peer);
    if (link->drained != peer && link->drained != NULL && link->drained->receipts == 0) {
        post_slots(link, link->drained);
    }
    link->drained = peer;
}

/* Nothing is there, so there is time for other things. */
static inline void tidy_up(cairn_link *link, link_peer *peer)
{
    if (peer != NULL && peer->streak > 0) {
        peer->burst = peer->streak > peer->burst / 2 ? peer->streak : peer->burst / 2;
        peer->streak = 0;
        post_slots(link, peer);
    }
    if (link->busy_sends != NULL) {
        link_reap_sends(link);
    }
}

bool link_receive_from(cairn_link *link, link_peer *peer, cairn_frame *frame)
{
    MPI_Status status;
    int done = 0;

    if (__builtin_expect(link->kept_peer == peer, 0)) {
        return open_kept(link, frame);
    }
    if (peer->receipts == 0 && !peer->is_deaf) {
        post_slots(link, peer);
    }
    /* A probe that finds nothing lets MPI take in what has come. */
    for (int i = 0; i < 2 && peer->receipts == 0 && !peer->is_deaf; i++) {
        (void)probe(link, peer);
    }
    while (peer->receipts > 0) {
        if (MPI_Test(&peer->oldest->request, &done, &status) != MPI_SUCCESS) {
            receive_failed(link, peer);
        } else if (!done) {
            break;
        } else if (open_frame(link, peer, &status, frame)) {
            return true;
        }
    }
    tidy_up(link, peer);
    return false;
}

/* MPI_Testany prefers the first request, so each peer gets to be that in turn. */
static void rotate_heads(cairn_link *link)
{
    if (link->head_count < 2) {
        return;
    }
    const uint32_t at = ++link->turn % link->head_count;
    link_peer *first = link->heard[0];
    MPI_Request request = link->heads[0];

    link->heard[0] = link->heard[at];
    link->heads[0] = link->heads[at];
    link->heard[at] = first;
    link->heads[at] = request;
    link->heard[0]->head_at = 0;
    first->head_at = at;
}

static bool test_heads(cairn_link *link, cairn_frame *frame)
{
    MPI_Status status;
    int done = 0;

    while (link->head_count > 0) {
        int at = MPI_UNDEFINED;
        const int code = MPI_Testany((int)link->head_count, link->heads, &at, &done, &status);

        if (at == MPI_UNDEFINED) {
            return false;
        }
        if (code != MPI_SUCCESS) {
            receive_failed(link, link->heard[at]);
        } else if (open_frame(link, link->heard[at], &status, frame)) {
            rotate_heads(link);
            return true;
        }
    }
    (void)MPI_Test(&link->pulse, &done, MPI_STATUS_IGNORE);
    return false;
}

bool link_receive_any(cairn_link *link, cairn_frame *frame)
{
    if (link->kept != NULL) {
        return open_kept(link, frame);
    }
    if (link->drained != NULL && link->drained->receipts == 0) {
        post_slots(link, link->drained);
    }
    if (++link->tests % TESTS_A_PROBE == 0) {
        (void)probe_any_if_due(link);
    }
    /* Unlike MPI_Test, MPI_Testany does not look again after it has let MPI take frames in. */
    if (test_heads(link, frame) || (probe_any_if_due(link) && test_heads(link, frame))) {
        return true;
    }
    tidy_up(link, link->drained);
    return false;
}

/* Frames that nobody has taken are dropped: UCX warns of unmatched ones. */
void link_close_receipts(cairn_link *link)
{
    cairn_frame frame;

    for (uint32_t i = 0; i < link->peer_count; i++) {
        evict(link, &link->peers[i]);
    }
    while (test_heads(link, &frame) || (link->probes && probe(link, NULL))) {
        if (link->open_receipt != NULL) {
            free_receipt(link->open_receipt);
            link->open_receipt = NULL;
        }
    }
}
