/* Frames come in, from lanes and through MPI (link_receive.c), and a process that has waited long sleeps.
 *
 * A poll for anybody looks only at lanes that were in use lately. The writer of another one knocks.
 * It reads lane.is_polled without a fence, so a lane is still polled for one sweep after that is cleared.
 *
 * The writer reads the bell (bell.h) in the same way. So it can miss an owner that falls asleep at
 * that moment, which then wakes up at its timeout. */
#include "rank/channel/link_parts.h"

#define POLLS_A_PUSH  256   /* of lanes, in vain: then MPI may do what it has to */
#define POLLS_A_SWEEP 16384 /* the same, between two sweeps for lanes that are not in use */
#define LANES_UNSWEPT 4     /* so few cost less than their knocks */

/* Bytes of a frame in a lane behind its envelope. */
static size_t rest_of(const cairn_link *link, const cairn_envelope *e)
{
    return link->vector_bytes + link_bytes_within(e);
}

static inline __attribute__((always_inline)) bool poll_lane(cairn_link *link, link_peer *peer, cairn_frame *frame)
{
    const lane_line *line = lane_look(&peer->in);

    if (line == NULL) {
        return false;
    }
    const char *rest = lane_rest(&peer->in, line, rest_of(link, &line->envelope));

    frame->from = peer->number;
    frame->envelope = &line->envelope;
    frame->vector = link->vector_bytes == 0 ? NULL : (const uint64_t *)(const void *)rest;
    frame->payload = rest + link->vector_bytes;
    link->open_peer = peer;
    return true;
}

bool cairn_link_poll(cairn_link *link, uint32_t from, cairn_frame *frame)
{
    link_peer *peer = link_peer_of(link, from);

    if (__builtin_expect(!peer->is_open, 0)) {
        return false; /* this process, or a lost one */
    }
    if (peer->in.lane == NULL) {
        return link_receive_from(link, peer, frame);
    }
    if (poll_lane(link, peer, frame)) {
        return true;
    }
    if (__builtin_expect(link->crowded, 0)) {
        link_post_waiting(link);
    }
    return false;
}

void cairn_link_consume(cairn_link *link, const cairn_frame *frame)
{
    if (link->open_receipt != NULL) {
        link_release_receipt(link);
    } else {
        lane_take(&link->open_peer->in, rest_of(link, frame->envelope));
    }
}

/* ---------------------------------------------------------------- the lanes that are in use */

static void start_polling(cairn_link *link, uint32_t rank)
{
    link_peer *peer = link_peer_of_rank(link, rank);

    if (!peer->is_open || peer->in.lane == NULL) {
        return;
    }
    atomic_store_explicit(&peer->in.lane->is_polled, true, memory_order_relaxed);
    if (!peer->is_polled) {
        peer->is_polled = true;
        link->polled[link->polled_count++] = peer;
    }
}

void link_stop_polling(cairn_link *link, link_peer *peer)
{
    for (uint32_t i = 0; peer->is_polled; i++) {
        if (link->polled[i] == peer) {
            link->polled[i] = link->polled[--link->polled_count];
            peer->is_polled = false;
        }
    }
}

static void sweep(cairn_link *link)
{
    for (uint32_t i = link->polled_count; i-- > 0;) {
        link_peer *peer = link->polled[i];
        const bool is_used = peer->in.frames != peer->frames_swept || lane_look(&peer->in) != NULL;

        peer->frames_swept = peer->in.frames;
        if (is_used != atomic_load_explicit(&peer->in.lane->is_polled, memory_order_relaxed)) {
            atomic_store(&peer->in.lane->is_polled, is_used);
        } else if (!is_used) {
            link->polled[i] = link->polled[--link->polled_count];
            peer->is_polled = false;
        }
    }
}

/* Lanes are asked in turn. The look for knocks is relaxed, since taking them is ordered. */
static bool poll_lanes(cairn_link *link, cairn_frame *frame)
{
    if (__builtin_expect(atomic_load_explicit(link->knocked, memory_order_relaxed), 0)) {
        link_take_knocks(link, start_polling);
    }
    for (uint32_t i = 0; i < link->polled_count; i++) {
        link->lane_turn = link->lane_turn + 1 < link->polled_count ? link->lane_turn + 1 : 0;
        if (poll_lane(link, link->polled[link->lane_turn], frame)) {
            return true;
        }
    }
    if (link->crowded) {
        link_post_waiting(link);
    }
    if (++link->misses % POLLS_A_SWEEP == 0 && link->polled_count > LANES_UNSWEPT) {
        sweep(link);
    }
    return false;
}

/* ---------------------------------------------------------------- anybody */

bool cairn_link_poll_any(cairn_link *link, cairn_frame *frame)
{
    const bool uses_mpi = link->probes || link->slots > 0;
    const bool mpi_first = ++link->polls % 2 == 0 && uses_mpi; /* neither kind keeps the other waiting */
    int done;

    if (link->offers != NULL) {
        link_heed_refusals(link);
    }
    if (mpi_first && link_receive_any(link, frame)) {
        return true;
    }
    if (link->knocked != NULL && poll_lanes(link, frame)) {
        return true;
    }
    if (uses_mpi) {
        return !mpi_first && link_receive_any(link, frame);
    }
    /* MPI carries payloads on only in its calls. */
    if (link->transfers > 0 || (link->polls % POLLS_A_PUSH == 0 && !link->is_alone)) {
        (void)MPI_Test(&link->pulse, &done, MPI_STATUS_IGNORE);
    }
    return false;
}

/* ---------------------------------------------------------------- sleeping */

static bool has_come(const cairn_link *link)
{
    for (uint32_t i = 0; i < link->polled_count; i++) {
        if (lane_look(&link->polled[i]->in) != NULL) {
            return true;
        }
    }
    return link->knocked != NULL && atomic_load(link->knocked);
}

static void rest(cairn_link *link, uint32_t how, long nanoseconds)
{
    cairn_bell *bell = link_bell(link);

    cairn_futex_wake(&bell->sleeps); /* a thread in cairn_link_await has to leave the bell to this one */
    atomic_store(&bell->sleeps, how);
    if (atomic_exchange(&bell->rung, 0) == 0 && !has_come(link)) {
        cairn_futex_sleep(&bell->sleeps, how, nanoseconds);
        (void)atomic_exchange(&bell->rung, 0); /* the caller looks at everything next */
    }
    /* This is relaxed, since a writer that sees the old value only wakes in vain. */
    atomic_store_explicit(&bell->sleeps, 0, memory_order_relaxed);
}

void cairn_link_rest(cairn_link *link, long nanoseconds)
{
    rest(link, CAIRN_FUTEX_WAITS, nanoseconds);
}

void cairn_link_doze(cairn_link *link, long nanoseconds)
{
    rest(link, CAIRN_FUTEX_DOZES, nanoseconds);
}

/* A writer may have missed the new value, but not one that was there at the last call already. */
bool cairn_link_arm(cairn_link *link)
{
    const bool was_armed = atomic_exchange(&link_bell(link)->sleeps, CAIRN_FUTEX_DOZES) == CAIRN_FUTEX_DOZES;

    return was_armed && !has_come(link) && cairn_link_may_rest(link);
}

void cairn_link_await(cairn_link *link, long nanoseconds)
{
    cairn_futex_sleep(&link_bell(link)->sleeps, CAIRN_FUTEX_DOZES, nanoseconds);
}

void cairn_link_rouse(cairn_link *link)
{
    cairn_bell_ring(link_bell(link));
}

bool cairn_link_has_transfers(const cairn_link *link)
{
    return link->crowded || link->transfers > 0 || !LIST_EMPTY(&link->trains);
}

bool cairn_link_may_rest(const cairn_link *link)
{
    return link->has_only_lanes && !cairn_link_has_transfers(link);
}
