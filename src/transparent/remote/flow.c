/* The driver of flow control (protocols/flow) between two programs, whatever way their pieces take.
 * A deferred message is an offer. The core's state is in the image, so a restore needs nothing.
 *
 * After a resume, a rank that starts its program late may meet ranks with the code of 0.2.0. Those
 * ignore frames, and accept only payloads that they have requested. Such a pair has no windows:
 * each side requests all offers of the other. */
#include "transparent/remote/remote.h"

#include <float.h>

/* A message from this length on is oversize: it stays with its sender until its receive, so that
 * no rank buffers it and copies it twice. That costs a round trip, most of all on the network. */
#define OVERSIZE        (1U << 20)
#define OVERSIZE_DIRECT (FC_WINDOW_MAX + 1U)
#define TIMEOUT_SECONDS 300.0               /* as with libcairnmpi by default */
#define FIRST_OFFER     (UINT64_C(1) << 63) /* 0.2.0 sends an address instead */

typedef enum acquaintance { PEER_UNKNOWN, PEER_GREETED, PEER_SENDS_FRAMES } acquaintance;

typedef struct offer {
    back_sending sending; /* first, since it is freed as that */
    fc_send send;
} offer;

static fc_core core;
static fc_peer *peers; /* by rank; each is opened at its first use */
static uint8_t *acquaintances;
static uint64_t activity, last_offer = FIRST_OFFER;
static uint64_t old_handle; /* of the PIECE_REQUEST that is being answered, or 0 */
static size_t open_offers;
static bool has_met_old_rank;
static bool is_fetching;

static inline fc_peer *peer_of(void *unused, uint32_t rank)
{
    (void)unused;
    if (__builtin_expect(peers[rank].windows[0].size == 0, 0)) {
        fc_peer_open(&core, &peers[rank]);
    }
    return &peers[rank];
}

static void send_frame(void *unused, uint32_t to, const fc_frame *frame)
{
    (void)unused;
    outbox_post(to, PIECE_CREDIT, 1, 0, frame, sizeof *frame);
}

static void send_payload(void *unused, fc_send *send, bool is_fetched)
{
    back_sending *sending = (back_sending *)(void *)((char *)send - offsetof(offer, send));

    (void)unused;
    sending->is_requested = is_fetched;
    sending->value = old_handle != 0 ? old_handle : send->sequence;
    open_offers--;
    if (!outbox_try(sending)) {
        outbox_queue(sending);
    }
}

void flow_open(void)
{
    static const fc_driver driver = {.peer = peer_of, .send_frame = send_frame, .send_payload = send_payload};

    core = (fc_core){.driver = &driver, .self = back_rank(), .count = back_size(), .activity = &activity};
    core.tokens = memory_zeroed(core.count * sizeof *core.tokens);
    peers = memory_zeroed(core.count * sizeof *peers);
    acquaintances = memory_zeroed(core.count);
    fc_begin(&core);
}

void flow_meet_old_rank(void)
{
    static const char text[] =
        "ranks have the code of different releases: an earlier one took the snapshot while "
        "they were starting. If the job hangs, resume from another snapshot, or with that release";

    if (!has_met_old_rank) {
        has_met_old_rank = true;
        outbox_post(back_rank(), PIECE_NOTICE, 0, 0, text, sizeof text - 1);
    }
}

bool back_has_met_oldest(void)
{
    return has_met_old_rank;
}

static void answer_old_request(uint32_t from, uint64_t number, const void *handle)
{
    fc_peer *pair = peer_of(NULL, from);

    flow_meet_old_rank();
    memcpy(&old_handle, handle, sizeof old_handle);
    fc_take_frame(&core, from, &(fc_frame){.kind = FC_FETCH, .number = number});
    old_handle = 0;
    pair->windows[0].limit = pair->windows[1].limit = INT64_MAX;
    pair->needed_bytes = UINT64_MAX;
}

void flow_control(uint32_t from, const port_piece *piece, const void *body)
{
    fc_frame frame;
    struct {
        uint64_t window, stall;
        uint32_t origin, rest[3];
    } old_probe;

    if (piece->kind == PIECE_CREDIT) {
        memcpy(&frame, body, sizeof frame);
        acquaintances[from] = PEER_SENDS_FRAMES;
        greetings_take_frame(from, &frame);
        fc_take_frame(&core, from, &frame);
    } else if (piece->kind == PIECE_WINDOW) {
        greetings_take(from, piece);
    } else if (piece->kind == PIECE_REQUEST) {
        answer_old_request(from, piece->value, body);
    } else if (piece->kind == PIECE_PROBE) { /* its origin takes this for a cycle */
        memcpy(&old_probe, body, sizeof old_probe);
        outbox_post(old_probe.origin, PIECE_PROBE, 0, 0, &old_probe, sizeof old_probe);
    }
}

/* ---------------------------------------------------------------- sending */

static bool is_oversize(uint32_t to, size_t bytes)
{
    const bool is_direct = remote_port.addresses[to].pid == 0 && !routes_are_relayed(to);

    return bytes >= (is_direct ? OVERSIZE_DIRECT : OVERSIZE) && bytes > peers[to].needed_bytes;
}

static __attribute__((noinline)) bool must_offer(uint32_t to, size_t bytes)
{
    return to != core.self && (fc_is_full(fc_window_of(peer_of(NULL, to), bytes)) || is_oversize(to, bytes));
}

/* The windows of a peer that is not open yet look full. */
bool flow_is_congested(uint32_t to, size_t bytes)
{
    return (bytes > FC_SHORT_BYTES || fc_is_full(fc_window_of(&peers[to], bytes))) && must_offer(to, bytes);
}

/* What goes out without that check before the peer is open, as by MPI_Bsend, is written off. */
void flow_sent(uint32_t to, size_t bytes)
{
    activity++;
    fc_charge(&peers[to], bytes);
}

back_sending *flow_offer(uint32_t to, uint32_t word, const void *data, cairn_copier *copier, size_t bytes)
{
    offer *o = memory_alloc(sizeof *o);
    const uint64_t number = ++last_offer;

    o->sending = (back_sending){
        .state = SENDING_OFFERED, .kind = PIECE_PAYLOAD, .to = to, .data = data, .left = bytes, .copier = copier};
    o->send = (fc_send){.sequence = number, .bytes = bytes, .to = to, .is_oversize = is_oversize(to, bytes)};
    activity++;
    open_offers++;
    if (acquaintances[to] == PEER_UNKNOWN) {
        acquaintances[to] = PEER_GREETED;
        greetings_send(to);
    }
    outbox_post(to, PIECE_OFFER, word, bytes, &number, sizeof number);
    fc_defer(&core, peer_of(NULL, to), &o->send);
    return &o->sending;
}

bool flow_has_offers(void)
{
    return open_offers > 0;
}

/* ---------------------------------------------------------------- receiving */

static inline void release(uint32_t from, uint64_t bytes)
{
    activity++;
    if (fc_release(peer_of(NULL, from), bytes)) {
        fc_return_credit(&core, from, bytes);
    }
}

void flow_received(const back_message *message)
{
    if (message->deferred == NULL) {
        release(message->from, message->bytes);
    } else {
        activity++;
    }
}

void flow_buffered(uint32_t from, size_t bytes, bool begins)
{
    if (begins) {
        fc_retain(peer_of(NULL, from), bytes);
    } else {
        release(from, bytes);
    }
}

back_deferred *flow_offered(uint32_t from, const port_piece *piece, const void *body)
{
    back_deferred *deferred = memory_alloc(sizeof *deferred);

    *deferred = (back_deferred){.from = from, .bytes = piece->value};
    memcpy(&deferred->awaited.sequence, body, sizeof deferred->awaited.sequence);
    fc_await(peer_of(NULL, from), &deferred->awaited);
    if (deferred->awaited.sequence < FIRST_OFFER) {
        flow_meet_old_rank();
        outbox_post(from, PIECE_REQUEST, 0, deferred->awaited.sequence, body, sizeof deferred->awaited.sequence);
    }
    return deferred;
}

back_deferred *flow_arriving(uint32_t from, uint64_t number)
{
    back_deferred *deferred = (back_deferred *)(void *)fc_take_awaited(peer_of(NULL, from), number);

    if (deferred != NULL && !deferred->is_requested) {
        deferred->is_buffered = true;
        deferred->data = memory_alloc(deferred->bytes);
    }
    return deferred;
}

void flow_request(back_deferred *deferred, void *data)
{
    is_fetching = true;
    if (!deferred->is_buffered) {
        deferred->is_requested = true;
        deferred->data = data;
        fc_fetch(&core, deferred->from, deferred->awaited.sequence, false);
    }
}

void flow_fetched(back_deferred *deferred)
{
    if (deferred->is_buffered) {
        free(deferred->data);
    }
    is_fetching = false;
    release(deferred->from, deferred->bytes);
    free(deferred);
}

/* ---------------------------------------------------------------- waits */

/* A fetch, and a send that only waits for space, end whatever the other program waits for. */
void flow_stalled(const flow_stall *stall)
{
    if (stall->offer != NULL && stall->offer->state == SENDING_OFFERED) {
        const double timeout = acquaintances[stall->offer->to] == PEER_SENDS_FRAMES ? TIMEOUT_SECONDS : DBL_MAX;

        fc_send_waits(&core, &((offer *)(uintptr_t)stall->offer)->send, stall->now, timeout);
    } else if (stall->is_polling || (stall->offer == NULL && !is_fetching)) {
        fc_waits(&core, stall->is_polling ? FC_POLLS : FC_RECEIVES, stall->awaited, stall->now);
    }
}
